// Runs the calls of one kind of actors. Each call gets a new object, made from the state that came with it.
// See types/actor.d.ts.
'use strict';

const { DeclaredState, ownFormat, runOnLoad } = require('./actor_state.js');
const api = require('../generated/api_gen.js');
const { bytes, delayNanoseconds, nanoseconds, text } = require('../call.js');
const { AspenError } = require('../error.js');
const { FailureLog } = require('../base/failure.js');
const { describe, receive } = require('../base/inbound.js');
const { handling } = require('../monitoring/interceptors.js');
const { parse } = require('../payload/json_reader.js');
const { toJson } = require('../payload/json_writer.js');
const native = /** @type {{ limits(): Record<string, number | bigint> }} */ (require('../native.js'));
const { invoke, knownOptions } = require('../base/operation.js');
const { Lifetime, currentOrigin, inheriting, under } = require('../base/origin.js');
const { isolated } = require('../base/context.js');
const { isObjectPrototype } = require('../base/realm.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */
/** @import { StateFormat } from './actor_state.js' */
/** @typedef {{ owner: Owner, host: api.ActorHostHandle | null, work: bigint, context?: ActorContext }} Running */
/** @typedef {{ methods: Set<string>, version: number, format: StateFormat, hasOnLoad: boolean }} Declared */

const EMPTY = new Uint8Array();
const DELAY_MS_MAX = 2 ** 31 - 1;  // of Node's timers
const STATE_BYTES_MAX = Number(native.limits().ACTOR_STATE_BYTES);

const runningActor = () => currentOrigin()?.actor;

/** @type {(args?: readonly unknown[]) => Buffer} */
function encodeArguments(args = []) {
  if (!Array.isArray(args)) throw new TypeError('the arguments must be an array');
  return Buffer.from(toJson(args.slice(0, args.findLastIndex((one) => one !== undefined) + 1)));
}

/** @type {typeof aspen.currentActor} */
function currentActor() {
  const context = runningActor()?.context;
  if (context) return context;
  throw AspenError.local('INVALID_ARGUMENT', "currentActor() works only in an actor's method; call that through node.actors");
}

/** @implements {aspen.ActorContext} */
class ActorContext {
  #running;
  /** @type {AbortSignal | undefined} */
  #signal;

  /**
   * @param {string} kind
   * @param {api.ActorWork} work
   * @param {Running} running
   */
  constructor(kind, work, running) {
    this.kind = kind;
    this.id = work.actor;
    this.timer = work.timer || null;
    this.key = work.key;
    this.headers = work.headers;
    this.#running = running;
    if (work.timeoutNs > 0) this.#signal = AbortSignal.timeout(Math.min(Math.ceil(work.timeoutNs / 1e6), DELAY_MS_MAX));
  }

  get signal() {
    return (this.#signal ??= new AbortController().signal);
  }

  /** @type {aspen.ActorContext['tell']} */
  tell(kind, id, method, args) {
    this.#emit(api.ACTOR_EFFECT_TELL, text(kind, 'kind'), text(id, 'id'), text(method, 'method'), encodeArguments(args));
  }

  /** @type {aspen.ActorContext['publish']} */
  publish(channel, data = EMPTY) {
    this.#emit(api.ACTOR_EFFECT_PUBLISH, text(channel, 'channel'), '', '', bytes(data, 'data'));
  }

  /** @type {aspen.ActorContext['send']} */
  send(daemon, data = EMPTY) {
    this.#emit(api.ACTOR_EFFECT_SEND, text(daemon, 'daemon'), '', '', bytes(data, 'data'));
  }

  /** @type {aspen.ActorContext['setTimer']} */
  setTimer(method, delayMs, options) {
    const { args, everyMs, name = '' } = knownOptions(
      /** @type {aspen.ActorTimerOptions & aspen.CallOptions} */ (options), 'args', 'everyMs', 'name');
    this.#emit(api.ACTOR_EFFECT_SET_TIMER, text(name, 'name'), '', text(method, 'method'), encodeArguments(args),
      delayMs === undefined ? 0 : delayNanoseconds(delayMs, 'delayMs'), nanoseconds(everyMs, 'everyMs'));
  }

  /** @type {aspen.ActorContext['cancelTimer']} */
  cancelTimer(name) {
    this.#emit(api.ACTOR_EFFECT_CANCEL_TIMER, text(name, 'name'), '', '', EMPTY);
  }

  /**
   * @param {number} effect
   * @param {string} target
   * @param {string} id
   * @param {string} method
   * @param {Uint8Array} data
   */
  #emit(effect, target, id, method, data, delayNs = 0, periodNs = 0) {
    const { host, work } = this.#running;
    if (host === null) throw AspenError.local('INVALID_ARGUMENT', 'a call can have effects only while its method runs');
    api.actorHostEmit(host, work, effect, target, id, method, data, delayNs, periodNs);
  }
}

/** @type {(Class: aspen.ActorClass) => Set<string>} */
function methodsOf(Class) {
  const names = new Set();
  for (let level = Class.prototype; level && !isObjectPrototype(level); level = Object.getPrototypeOf(level)) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(level))) {
      if (typeof value === 'function' && name !== 'constructor' && !name.startsWith('_')) names.add(name);
    }
  }
  return names;
}

/**
 * What a host needs to know of a class. Throws if the class can never work.
 * @type {(Class: aspen.ActorClass, version: number, rules: import('../base/defaults.js').Rules) => Declared}
 */
function declare(Class, version, rules) {
  const methods = methodsOf(Class);
  const isDeclared = rules.get('actorState') === 'declared';
  const declared = { methods, version, hasOnLoad: isDeclared && methods.delete('onLoad') };
  if (methods.has('snapshot') && methods.has('restore')) {
    for (const hook of ['snapshot', 'restore']) methods.delete(hook);
    return { ...declared, format: ownFormat(Class, version) };
  }
  if (isDeclared) return { ...declared, format: new DeclaredState(Class, version) };
  const { JsonState } = require('../legacy/actor_state.js');
  return { ...declared, format: new JsonState(Class, version, rules) };
}

/** @implements {aspen.ActorHost} */
class ActorHost {
  #owner;
  #handle;
  #version;
  #methods;
  #format;
  #hasOnLoad;
  #failures = new FailureLog();

  /**
   * @param {Owner} owner
   * @param {api.ActorHostHandle} handle
   * @param {string} kind
   * @param {Declared} declared
   */
  constructor(owner, handle, kind, { methods, version, format, hasOnLoad }) {
    this.kind = kind;
    this.#owner = owner;
    this.#handle = handle;
    this.#version = version;
    this.#methods = methods;
    this.#format = format;
    this.#hasOnLoad = hasOnLoad;
    const fetch = async () => {
      /** @type {api.ActorWork[][]} */
      const batches = [];
      for (const work of await invoke(api.actorHostNext, handle, {})) {
        if (work.follows) batches[batches.length - 1].push(work);
        else batches.push([work]);
      }
      return batches;
    };
    this.closed = receive(owner, `host of ${kind}`, fetch, (batch) => void this.#workOff(batch)).then(() => this.close());
  }

  close() {
    api.actorHostClose(this.#handle);
  }

  [Symbol.dispose]() {
    this.close();
  }

  /** @param {api.ActorWork[]} batch */
  async #workOff(batch) {
    let state = batch[0].isNew ? undefined : batch[0].state;
    let { version } = batch[0];
    for (const work of batch) {
      if (this.#owner.closed) return;
      /** @type {Running} */
      const running = { owner: this.#owner, host: this.#handle, work: work.id };
      const context = (running.context = new ActorContext(this.kind, work, running));
      const lifetime = inheriting.has(this) ? new Lifetime(work.timeoutNs) : undefined;
      try {
        const [reply, after] = await isolated(() => under({ handler: work.handler, lifetime, actor: running },
          () => this.#run(work, context, this.#format.load(state, version))));
        api.actorHostAnswer(this.#handle, work.id, reply, after);
        if (after.length <= STATE_BYTES_MAX) [state, version] = [after, this.#version];
      } catch (thrown) {
        const error = this.#format.explain?.(thrown) ?? thrown;
        api.actorHostFail(this.#handle, work.id, describe(error));
        this.#failures.report(`${work.method} of the actor ${this.kind}/${work.actor}`, error);
      } finally {
        running.host = null;
        lifetime?.end();
      }
    }
  }

  /** @type {(work: api.ActorWork, context: ActorContext, loaded: { actor: any }) => Promise<[Buffer, Buffer]>} */
  async #run({ method: name, params }, context, loaded) {
    if (this.#methods.size === 0) throw new TypeError(`${this.kind} has no methods`);  // otherwise the engine has checked
    const args = params.length > 0 ? parse(params) : [];
    if (!Array.isArray(args)) throw new TypeError('the arguments must be a JSON array');
    const details = { kind: /** @type {const} */ ('actor_method'), name: `${this.kind}.${name}`, id: context.id };
    if (this.#hasOnLoad) await runOnLoad(this.#format, loaded.actor);
    const result = await handling(this.#owner, details, context, () => loaded.actor[name](...args));
    return [Buffer.from(toJson(result ?? null)), this.#format.save(loaded)];
  }
}

module.exports = { ActorHost, currentActor, declare, encodeArguments, runningActor };
