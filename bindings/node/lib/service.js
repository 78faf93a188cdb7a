// The provider's side of RPC: runs a handler for each call. See types/rpc.d.ts.
'use strict';

const { setTimeout: sleep } = require('node:timers/promises');
const { isGeneratorObject } = require('node:util/types');
const api = require('./api_gen.js');
const { text } = require('./call.js');
const { AspenError } = require('./error.js');
const { describe, receive } = require('./inbound.js');
const { invoke } = require('./operation.js');
const { decode, encode } = require('./rpc.js');

/** @import * as aspen from './index.js' */
/** @import { Owner } from './operation.js' */

const CLOSE_GRACE_MS = 5000;  // kCloseGraceTime of core/rpc/limits.h
const OVERLOAD_RETRY_MS = 5;
const UNTIL_CALL_ENDS = { timeoutMs: 1e12 };  // a slow reader must not time a part out

/** @implements {aspen.CallContext} */
class CallContext {
  #controller;
  #deadline;

  /**
   * @param {api.RpcRequest} request
   * @param {AbortController} controller
   */
  constructor({ caller, timeoutNs }, controller) {
    this.caller = caller;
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
}

/** @type {(result: unknown) => result is AsyncIterable<unknown> | Generator} */
const isStream = (result) => isGeneratorObject(result) || Symbol.asyncIterator in Object(result);

/**
 * Repeats `attempt` while the node has too many operations in flight: a burst of calls must not end a stream.
 * @template T
 * @param {() => Promise<T>} attempt
 * @returns {Promise<T>}
 */
async function whenAdmitted(attempt) {
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof AspenError && error.code === 'OVERLOADED' && error.applied === 'no')) throw error;
    }
    await sleep(OVERLOAD_RETRY_MS);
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
   * @param {Record<string, aspen.Handler>} handlers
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

  [Symbol.dispose]() {
    this.close();
  }

  /** @param {Owner} owner */
  async #serve(owner) {
    await receive(owner, `service ${this.name}`, () => invoke(api.serviceNext, this.#handle, {}), (request) => {
      if (request.kind === api.REQUEST_KIND_CANCEL) this.#cancel(request.call);
      else void this.#answer(request);
    });
    this.close();
    if (this.#calls.size === 0) return;
    // The engine reports no cancellations after a close.
    const cancelAll = () => this.#calls.forEach((_, call) => this.#cancel(call));
    if (owner.closed) cancelAll();
    else setTimeout(cancelAll, CLOSE_GRACE_MS).unref();
  }

  /** @param {bigint} call */
  #cancel(call) {
    this.#calls.get(call)?.abort();
    this.#calls.delete(call);
  }

  /** @param {api.RpcRequest} request */
  async #answer(request) {
    const { call, kind, method } = request;
    const controller = new AbortController();
    this.#calls.set(call, controller);
    try {
      const result = await this.#handlers[method](decode(request), new CallContext(request, controller));
      if (kind === api.REQUEST_KIND_STREAM) {
        for await (const part of isStream(result) ? result : [result]) {
          const body = encode(part);
          await whenAdmitted(() => invoke(api.serviceSend, this.#handle, UNTIL_CALL_ENDS, call, ...body));
        }
        api.serviceFinish(this.#handle, call);
      } else if (isStream(result)) {
        throw new TypeError('the method streams its reply; make a streaming call');
      } else {
        api.serviceReply(this.#handle, call, ...encode(result));
      }
    } catch (error) {
      api.serviceFail(this.#handle, call, describe(error));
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
 * @param {aspen.CallOptions} [options]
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
    return [method, handler.bind(handlers)];
  }));
  const handle = await invoke(api.rpcServe, owner.handle, options, text(name, 'name'), methods);
  return new Service(owner, handle, name, bound);
}

module.exports = { serve };
