// Registering and calling actors. See types/actor.d.ts.
'use strict';

const { ActorHost, declare, encodeArguments, runningActor } = require('./actor_host.js');
const api = require('../generated/api_gen.js');
const { bytes, nanoseconds, text } = require('../call.js');
const { Rules, releaseOf } = require('../base/defaults.js');
const { sending } = require('../monitoring/interceptors.js');
const { toJson } = require('../payload/json_writer.js');
const { headerList, invoke, kindVersion, knownOptions } = require('../base/operation.js');
const { replyReader } = require('../payload/payload.js');
const { isBytes } = require('../base/realm.js');

/** @import * as aspen from '../index.js' */

/** The key under which partitions add their count to the options of a registration. */
const PARTITIONS = Symbol('partitions');

/** @type {(info: api.ActorInfo) => aspen.ActorInfo} */
const toInfo = (info) => ({
  ...info, host: info.host || null, stateBytes: Number(info.stateBytes), outputsPending: Number(info.outputsPending),
});

/** @type {(letter: api.ActorDeadLetter) => aspen.ActorDeadLetter} */
const toLetter = ({ params, ...letter }) => ({
  ...letter, args: params, timer: letter.timer || null, sender: letter.sender || null, failedAtMs: Number(letter.failedAtMs),
});

/** @type {(letter: aspen.ActorDeadLetter | string) => string} */
const letterName = (letter) => text(typeof letter === 'string' ? letter : letter?.name, 'letter');

/**
 * The timeout of all methods, and those of single ones.
 * @type {(given: aspen.ActorOptions['methodTimeoutMs']) => [number, string[]]}
 */
function methodTimeouts(given) {
  if (typeof given !== 'object' || given === null) return [nanoseconds(given, 'methodTimeoutMs'), []];
  return [0, Object.entries(given).map(([name, ms]) => `${name}=${BigInt(nanoseconds(ms, 'methodTimeoutMs'))}`)];
}

/** @type {(key: unknown) => string} */
function idempotencyKeyOf(key) {
  if (key === '') throw new TypeError('idempotencyKey is empty; give a key, or leave it out');
  return key === undefined ? '' : text(key, 'idempotencyKey');
}

/**
 * An object that has every method but `then`, so that it can be the result of an async function.
 * @type {(make: (method: string) => (...args: unknown[]) => unknown) => any}
 */
const methodProxy = (make) => new Proxy(Object.freeze({}), {
  get: (_, method) => (typeof method === 'string' && method !== 'then' && method !== 'toJSON' ? make(method) : undefined),
});

/** @implements {aspen.Actors} */
class Actors {
  #owner;

  /** @param {import('../base/operation.js').Owner} owner */
  constructor(owner) {
    this.#owner = owner;
  }

  /** @type {aspen.Actors['register']} */
  async register(kind, Class, options) {
    const { version: given, methodTimeoutMs, idleExpiryMs, lossyValues, actorState, retryForMs, strayCalls = '', ...call } =
      knownOptions(options, 'version', 'methodTimeoutMs', 'idleExpiryMs', 'lossyValues', 'actorState', 'retryForMs', 'strayCalls');
    if (typeof Class !== 'function' || !Class.prototype) throw new TypeError('an actor kind needs a class');
    const version = kindVersion(given);
    const rules = new Rules(`actor ${text(kind, 'kind')}`, { lossyValues, actorState }, releaseOf(options) ?? this.#owner.release);
    const declared = declare(Class, version, rules);
    const handle = await invoke(api.actorRegister, this.#owner.handle, call, kind, version, true,
      [...declared.methods], ...methodTimeouts(methodTimeoutMs), nanoseconds(idleExpiryMs, 'idleExpiryMs'), 0,
      retryForMs === 0 ? 0 : nanoseconds(retryForMs, 'retryForMs'), Reflect.get(options ?? {}, PARTITIONS) ?? 0,
      text(strayCalls, 'strayCalls'));
    this.#owner.hostsDaemons = true;
    return new ActorHost(this.#owner, handle, kind, declared);
  }

  /** @type {aspen.Actors['get']} */
  get(kind, id, options) {
    text(kind, 'kind');
    text(id, 'id');
    return methodProxy((method) => (...args) => this.call(kind, id, method, args, options));
  }

  /** @type {aspen.Actors['call']} */
  async call(kind, id, method, args, options) {
    const name = `${text(kind, 'kind')}.${text(method, 'method')}`;
    const params = encodeArguments(args);
    const caller = this.#caller();
    return sending(this.#owner, { kind: 'actor_call', name }, options, async (final) => {
      const { headers, returns, idempotencyKey, ...call } = knownOptions(final, 'headers', 'returns', 'idempotencyKey');
      const read = replyReader(returns);
      const reply = await invoke(api.actorCall, this.#owner.handle, call, kind, text(id, 'id'), method, params, caller,
        headerList(headers), idempotencyKeyOf(idempotencyKey));
      return /** @type {any} */ (read(reply.length > 0 ? reply : Buffer.from('null'), true));
    });
  }

  #caller() {
    const running = runningActor();
    return running?.owner === this.#owner ? running.work : 0n;
  }

  /** @type {aspen.Actors['info']} */
  async info(kind, id, options) {
    return toInfo(await invoke(api.actorGet, this.#owner.handle, options, text(kind, 'kind'), text(id, 'id')));
  }

  /** @type {aspen.Actors['delete']} */
  async delete(kind, id, options) {
    await invoke(api.actorDelete, this.#owner.handle, options, text(kind, 'kind'), text(id, 'id'), this.#caller());
  }

  /**
   * @param {aspen.CallOptions & { kind?: string }} [options]
   * @returns {AsyncGenerator<aspen.ActorInfo, void>}
   */
  async *list(options) {
    const { kind = '', ...call } = knownOptions(options, 'kind');
    for (let after = ''; ;) {
      const page = await invoke(api.actorList, this.#owner.handle, call, after, text(kind, 'kind'));
      if (page.length === 0) return;
      yield* page.map(toInfo);
      after = page[page.length - 1].name;
    }
  }

  /** @type {aspen.Actors['setState']} */
  async setState(kind, id, state, options) {
    const { version, ...call } = knownOptions(options, 'version');
    const data = bytes(typeof state === 'string' || isBytes(state) ? state : toJson(state), 'state');
    await invoke(api.actorSetState, this.#owner.handle, call, text(kind, 'kind'), text(id, 'id'), data,
      version !== undefined, kindVersion(version));
  }

  /**
   * @param {aspen.CallOptions & { kind?: string }} [options]
   * @returns {AsyncGenerator<aspen.ActorDeadLetter, void>}
   */
  async *deadLetters(options) {
    const { kind = '', ...call } = knownOptions(options, 'kind');
    for (let after = ''; ;) {
      const page = await invoke(api.actorDeadLetters, this.#owner.handle, call, after, text(kind, 'kind'));
      if (page.length === 0) return;
      yield* page.map(toLetter);
      after = page[page.length - 1].name;
    }
  }

  /** @type {aspen.Actors['retry']} */
  async retry(letter, options) {
    await invoke(api.actorRetry, this.#owner.handle, options, letterName(letter));
  }

  /** @type {aspen.Actors['discard']} */
  async discard(letter, options) {
    await invoke(api.actorDiscard, this.#owner.handle, options, letterName(letter));
  }
}

module.exports = { Actors, PARTITIONS, methodProxy };
