// The provider's side of RPC: runs a handler for each call. See types/rpc.d.ts.
'use strict';

const api = require('./api_gen.js');
const { bytes, count, nanoseconds, text } = require('./call.js');
const { AspenError } = require('./error.js');
const { describe, receive } = require('./inbound.js');
const { invoke, knownOptions } = require('./operation.js');
const { decode, encode, isStream } = require('./rpc.js');
const { StatusError, fromParts, fromValue, requestTypes } = require('./rpc_handler.js');
const { traced } = require('./rpc_options.js');

/** @import * as aspen from './index.js' */
/** @import { Owner } from './operation.js' */
/** @import { RequestType } from './rpc_handler.js' */
/** @typedef {Record<string, { run: aspen.Handler, type: RequestType | undefined }>} Methods */

/** @implements {aspen.CallContext} */
class CallContext {
  #service;
  #call;
  #controller;
  #deadline;

  /**
   * @param {api.RpcRequest} request
   * @param {AbortController} controller
   * @param {api.ServiceHandle} service
   */
  constructor({ call, caller, timeoutNs, headers, idempotencyKey }, controller, service) {
    this.#service = service;
    this.#call = call;
    this.caller = caller;
    this.headers = headers;
    this.idempotencyKey = idempotencyKey || undefined;
    this.#controller = controller;
    this.#deadline = timeoutNs === 0 ? Infinity : performance.now() + timeoutNs / 1e6;
  }

  // A getter, because Node.js creates the signal on first use and most handlers never look.
  get signal() {
    return this.#controller.signal;
  }

  get timeLeftMs() {
    return Math.max(0, this.#deadline - performance.now());
  }

  // Not `allows(permission, name)`, whose promise would count as true if a handler forgot to await it.
  /** @type {aspen.CallContext['permission']} */
  async permission(permission) {
    const rows = await invoke(api.serviceCallerPrefixes, this.#service, {}, this.#call, text(permission, 'permission'));
    const prefixes = rows.map((row) => row.prefix);
    return { prefixes, allows: (name) => prefixes.some((one) => one.equals(bytes(name, 'name').subarray(0, one.length))) };
  }
}

/** @implements {aspen.Service} */
class Service {
  #handle;
  #handlers;
  /** @type {Map<bigint, AbortController>} the calls that have not ended */
  #calls = new Map();

  /**
   * @param {Owner} owner
   * @param {api.ServiceHandle} handle
   * @param {string} name
   * @param {Methods} handlers
   */
  constructor(owner, handle, name, handlers) {
    this.name = name;
    this.#handle = handle;
    this.#handlers = handlers;
    void this.#serve(owner);
  }

  close() {
    api.serviceClose(this.#handle);
  }

  /** @param {aspen.CallOptions} [options] */
  async drain(options) {
    return invoke(api.serviceDrain, this.#handle, options);
  }

  [Symbol.dispose]() {
    this.close();
  }

  /** @param {Owner} owner */
  async #serve(owner) {
    await receive(owner, `service ${this.name}`, () => invoke(api.serviceNext, this.#handle, {}), (request) => {
      if (request.kind === api.REQUEST_KIND_CANCEL) this.#cancel(request.call);
      else traced(request.headers, () => void this.#answer(request));
    });
    this.close();
    for (const call of this.#calls.keys()) this.#cancel(call);
  }

  /** @param {bigint} call */
  #cancel(call) {
    this.#calls.get(call)?.abort();
    this.#calls.delete(call);
  }

  /** @param {bigint} call */
  async *#receive(call) {
    for (;;) {
      const parts = await invoke(api.serviceReceive, this.#handle, {}, call);
      if (parts.length === 0) return;
      for (const part of parts) yield decode(part);
    }
  }

  /** @type {(call: bigint, error: unknown, started: boolean) => void} */
  #fail(call, error, started) {
    if (error instanceof StatusError) {
      api.serviceFailWithStatus(this.#handle, call, error.status, error.message);
    } else if (error instanceof AspenError && error.code === 'BAD_REQUEST') {
      api.serviceReject(this.#handle, call, error.message, started);
    } else {
      api.serviceFail(this.#handle, call, describe(error));
    }
  }

  /** @param {api.RpcRequest} request */
  async #answer(request) {
    const { call, kind, method } = request;
    const controller = new AbortController();
    this.#calls.set(call, controller);
    let started = false;
    try {
      const { run, type } = this.#handlers[method];
      const argument = kind === api.REQUEST_KIND_CLIENT_STREAM || kind === api.REQUEST_KIND_DUPLEX
        ? fromParts(type, this.#receive(call))
        : fromValue(type, decode(request));
      started = true;
      const result = await run(argument, new CallContext(request, controller, this.#handle));
      if (kind === api.REQUEST_KIND_STREAM || kind === api.REQUEST_KIND_DUPLEX) {
        for await (const part of isStream(result) ? result : [result]) {
          await invoke(api.serviceSend, this.#handle, {}, call, ...encode(part));
        }
        api.serviceFinish(this.#handle, call);
      } else if (isStream(result)) {
        throw new TypeError('the method streams its reply; make a streaming call');
      } else {
        api.serviceReply(this.#handle, call, ...encode(result));
      }
    } catch (error) {
      this.#fail(call, error, started);
      controller.abort();  // releases what the handler tied to its signal
    } finally {
      this.#calls.delete(call);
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
    return [method, { run: handler.bind(handlers), type: requestTypes.get(handler) }];
  }));
  const known = knownOptions(options, 'concurrencyMax', 'queueMax', 'graceMs');
  const { concurrencyMax, queueMax = 0, graceMs, ...common } = known;
  const handle = await invoke(
    api.rpcServe, owner.handle, common, text(name, 'name'), methods, count(concurrencyMax, 'concurrencyMax') ?? 0,
    queueMax === 0 ? 0 : count(queueMax, 'queueMax'), nanoseconds(graceMs, 'graceMs'),
  );
  return new Service(owner, handle, name, bound);
}

/** @type {(owner: Owner) => Promise<void>} */
function drainServices(owner) {
  return invoke(api.rpcDrain, owner.handle, {}).catch(() => {});  // a node that has lost its access must still close
}

module.exports = { drainServices, serve };
