// The provider's side of RPC: runs a handler for each call. See types/rpc.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { count, nanoseconds, text } = require('../call.js');
const { AspenError } = require('../error.js');
const { Rules, defaultsOf, releaseOf } = require('../base/defaults.js');
const { FailureLog, stackOf } = require('../base/failure.js');
const { describe, receive } = require('../base/inbound.js');
const { handling } = require('../monitoring/interceptors.js');
const { invoke, knownOptions } = require('../base/operation.js');
const { startUnder, under } = require('../base/origin.js');
const { isPermanent } = require('../payload/payload.js');
const { decode, encode, isStream } = require('./rpc.js');
const { CallContext, RunningCall } = require('./rpc_context.js');
const { RetryElsewhere, StatusError, fromParts, fromValue, requestTypes } = require('./rpc_handler.js');
const { Parent } = require('./rpc_nested.js');
const { traced } = require('./rpc_options.js');
const { isError, isPromise } = require('../base/realm.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */
/** @import { RequestType } from './rpc_handler.js' */
/** @typedef {Record<string, { run: aspen.Handler, type: RequestType | undefined }>} Methods */

/**
 * Whether an error only says that the call has ended.
 * @type {(error: unknown, ended: boolean) => boolean}
 */
function isCancellation(error, ended) {
  if (!(error instanceof AspenError)) return ended && isError(error) && error.name === 'AbortError';
  return error.code === 'CANCELLED' || error.code === 'SHUTDOWN' || (ended && error.code === 'DEADLINE_EXCEEDED');
}

/** @implements {aspen.Service} */
class Service {
  #handle;
  #handlers;
  /** @type {Map<bigint, RunningCall>} the calls that have not ended */
  #calls = new Map();
  /** @type {Map<bigint, Parent> | undefined} the same, if their handlers' calls inherit their deadlines */
  #parents;
  #inheritLifetime;
  #sendStacks;
  #freesPlaces;
  #failures = new FailureLog();

  /**
   * @param {Owner} owner
   * @param {api.ServiceHandle} handle
   * @param {string} name
   * @param {Methods} handlers
   * @param {aspen.ServeOptions} options
   */
  constructor(owner, handle, name, handlers, { inheritDeadline, inheritLifetime, sendStacks }) {
    this.#parents = inheritDeadline || inheritLifetime ? new Map() : undefined;
    this.#inheritLifetime = inheritLifetime;
    this.#sendStacks = sendStacks;
    this.#freesPlaces = inheritLifetime || defaultsOf(owner.release).abandonedStreams === 'release';
    this.name = name;
    this.#handle = handle;
    this.#handlers = handlers;
    void this.#serve(owner);
  }

  close() {
    api.serviceClose(this.#handle);
  }

  /** @type {aspen.Service['drain']} */
  async drain(options) {
    const { graceMs, ...common } = knownOptions(options, 'graceMs');
    return invoke(api.serviceDrainWithin, this.#handle, common, graceMs === 0 ? 1 : nanoseconds(graceMs, 'graceMs'));
  }

  [Symbol.dispose]() {
    this.close();
  }

  /** @param {Owner} owner */
  async #serve(owner) {
    await receive(owner, `service ${this.name}`, () => invoke(api.serviceNext, this.#handle, {}), (request) => {
      if (request.kind === api.REQUEST_KIND_CANCEL) this.#cancel(request.call);
      else this.#start(request, () => traced(request.headers, () => void this.#answer(owner, request)));
    });
    this.close();
    for (const call of this.#calls.keys()) this.#cancel(call);
  }

  /** @param {bigint} call */
  #cancel(call) {
    const running = this.#calls.get(call);
    running?.abort();
    if (running?.generating) this.#abandon(call);
    this.#forget(call);
  }

  /**
   * Frees the place of a cancelled stream. Its generator stops only at its next `yield`, which may never come.
   * @param {bigint} call
   */
  #abandon(call) {
    if (this.#freesPlaces) api.serviceFail(this.#handle, call, 'the call was cancelled');
  }

  /** @type {(request: api.RpcRequest, answer: () => void) => void} */
  #start({ call, timeoutNs, handler }, answer) {
    if (this.#parents === undefined) return startUnder({ handler }, answer);
    const parent = new Parent(timeoutNs, this.#inheritLifetime);
    this.#parents.set(call, parent);
    return under({ handler, lifetime: parent.lifetime, parent }, answer);
  }

  /** @param {bigint} call */
  #forget(call) {
    this.#calls.delete(call);
    this.#parents?.get(call)?.end();
    this.#parents?.delete(call);
  }

  /** @param {bigint} call */
  async *#receive(call) {
    for (;;) {
      const parts = await invoke(api.serviceReceive, this.#handle, {}, call);
      if (parts.length === 0) return;
      for (const part of parts) yield decode(part);
    }
  }

  /** @type {(request: api.RpcRequest, running: RunningCall, error: unknown, started: boolean) => void} */
  #fail({ call, method }, running, error, started) {
    if (error instanceof StatusError) {
      api.serviceFailWithStatus(this.#handle, call, error.status, error.message);
    } else if (error instanceof RetryElsewhere) {
      api.serviceDecline(this.#handle, call, error.message);
    } else if (error instanceof AspenError && error.code === 'BAD_REQUEST' && isPermanent(error)) {  // not of a nested call
      api.serviceReject(this.#handle, call, error.message, started);
    } else if (isCancellation(error, !this.#calls.has(call) || running.timeLeftMs < 1)) {
      api.serviceFail(this.#handle, call, describe(error));
    } else {
      this.#failures.report(`${this.name}.${method}`, error);
      api.serviceFailWithStack(this.#handle, call, describe(error), this.#sendStacks ? stackOf(error) : '');
    }
  }

  /** @type {(call: bigint, running: RunningCall, pending: unknown) => Promise<void>} */
  async #sendParts(call, running, pending) {
    const result = await pending;
    running.generating = isStream(result);
    if (running.generating && !this.#calls.has(call)) this.#abandon(call);
    for await (const part of isStream(result) ? result : [result]) {
      running.begun = true;
      await invoke(api.serviceSend, this.#handle, {}, call, ...encode(part));
    }
  }

  /** @type {(owner: Owner, request: api.RpcRequest) => Promise<void>} */
  async #answer(owner, request) {
    const { call, kind, method } = request;
    const running = new RunningCall(request, this.#handle);
    this.#calls.set(call, running);
    const { run, type } = this.#handlers[method];
    let started = false;
    const start = (/** @type {unknown} */ argument) => {
      started = true;
      return run(argument, new CallContext(request, running));
    };
    const handle = () => {
      const argument = kind === api.REQUEST_KIND_CLIENT_STREAM || kind === api.REQUEST_KIND_DUPLEX
        ? fromParts(type, this.#receive(call))
        : fromValue(type, decode(request));
      const pending = isPromise(argument) ? argument.then(start) : start(argument);
      return running.streamsReply ? this.#sendParts(call, running, pending) : pending;
    };
    try {
      const result = await (owner.interceptors === undefined
        ? handle()
        : handling(owner, { kind: 'method', name: `${this.name}.${method}`, peer: request.caller }, request, handle));
      if (running.streamsReply) {
        api.serviceFinish(this.#handle, call);
      } else if (isStream(result)) {
        throw new TypeError('the method streams its reply; make a streaming call');
      } else {
        api.serviceReply(this.#handle, call, ...encode(result));
      }
    } catch (error) {
      this.#fail(request, running, error, started);
      running.abort();  // releases what the handler tied to its signal
    } finally {
      this.#forget(call);
    }
  }
}

/**
 * @param {Owner} owner
 * @param {string} name
 * @param {Record<string, aspen.Handler>} handlers
 * @param {aspen.ServeOptions} [options]
 * @returns {Promise<aspen.Service>}
 */
async function serve(owner, name, handlers, options) {
  // An instance's methods are not its own keys, and serving all inherited ones would expose its helpers.
  if (!handlers || Object.getPrototypeOf(Object.getPrototypeOf(handlers) ?? handlers) !== null) {
    throw new TypeError('handlers must be a plain object with a function for each method');
  }
  const methods = Object.keys(handlers);
  const bound = Object.fromEntries(methods.map((method) => {
    const handler = handlers[text(method, 'a method name')];
    if (typeof handler !== 'function') throw new TypeError(`the handler ${JSON.stringify(method)} must be a function`);
    return [method, { run: Function.prototype.bind.call(handler, handlers), type: requestTypes.get(handler) }];
  }));
  const known = knownOptions(
    options, 'concurrencyMax', 'queueMax', 'graceMs', 'inheritDeadline', 'inheritLifetime', 'sendStacks');
  const { concurrencyMax, queueMax = 0, graceMs, inheritDeadline, inheritLifetime, sendStacks, ...common } = known;
  const handle = await invoke(
    api.rpcServe, owner.handle, common, text(name, 'name'), methods, count(concurrencyMax, 'concurrencyMax') ?? 0,
    queueMax === 0 ? 0 : count(queueMax, 'queueMax'), nanoseconds(graceMs, 'graceMs'), false,
  );
  const rules = new Rules(`service ${name}`, {}, releaseOf(options) ?? owner.release);
  const inherits = inheritLifetime ?? (inheritDeadline !== false && rules.inheritsLifetime);
  return new Service(owner, handle, name, bound, { inheritDeadline, inheritLifetime: inherits, sendStacks });
}

/** @type {(owner: Owner) => Promise<void>} */
function drainServices(owner) {
  return invoke(api.rpcDrain, owner.handle, {}).catch(() => {});  // a node that has lost its access must still close
}

module.exports = { drainServices, serve };
