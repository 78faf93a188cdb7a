// A call that a service is answering: its state, and what its handler sees of it. See types/rpc.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { bytes, text } = require('../call.js');
const { AspenError } = require('../error.js');
const { headerList, invoke } = require('../base/operation.js');

/** @import * as aspen from '../index.js' */

class RunningCall {
  controller = new AbortController();
  aborted = false;
  /** @type {(() => void)[] | undefined} */
  listeners;
  /** Whether the reply's headers or a part were sent. */
  begun = false;
  /** Whether the handler has returned a stream of parts. */
  generating = false;
  #deadline;

  /**
   * @param {api.RpcRequest} request
   * @param {api.ServiceHandle} service
   */
  constructor({ call, kind, timeoutNs }, service) {
    this.service = service;
    this.id = call;
    this.streamsReply = kind === api.REQUEST_KIND_STREAM || kind === api.REQUEST_KIND_DUPLEX;
    this.#deadline = timeoutNs === 0 ? Infinity : performance.now() + timeoutNs / 1e6;
  }

  get timeLeftMs() {
    return Math.max(0, this.#deadline - performance.now());
  }

  abort() {
    this.aborted = true;
    for (const listener of this.listeners?.splice(0) ?? []) listener();
    this.controller.abort();
  }
}

/** @implements {aspen.CallContext} */
class CallContext {
  #call;

  /**
   * @param {api.RpcRequest} request
   * @param {RunningCall} call
   */
  constructor({ caller, headers, idempotencyKey }, call) {
    this.#call = call;
    this.caller = caller;
    this.headers = headers;
    this.idempotencyKey = idempotencyKey || undefined;
  }

  // A getter, because Node.js creates the signal on first use and most handlers never look.
  get signal() {
    return this.#call.controller.signal;
  }

  /**
   * Like a listener of `signal`, but without the cost of creating that. It runs at once after an abort.
   * @param {() => void} listener
   */
  _onAbort(listener) {
    if (this.#call.aborted) listener();
    else (this.#call.listeners ??= []).push(listener);
  }

  get timeLeftMs() {
    return this.#call.timeLeftMs;
  }

  get streamsReply() {
    return this.#call.streamsReply;
  }

  /** @type {aspen.CallContext['sendHeaders']} */
  sendHeaders(headers) {
    const list = headerList(headers);
    if (this.#call.begun) {
      throw AspenError.local('INVALID_ARGUMENT', 'a reply has headers once, before its first part; use setTrailers for later ones');
    }
    this.#call.begun = true;
    api.serviceSendHeaders(this.#call.service, this.#call.id, list);
  }

  /** @type {aspen.CallContext['setTrailers']} */
  setTrailers(trailers) {
    api.serviceSetTrailers(this.#call.service, this.#call.id, headerList(trailers));
  }

  // Not `allows(permission, name)`, whose promise would count as true if a handler forgot to await it.
  /** @type {aspen.CallContext['permission']} */
  async permission(permission) {
    const { service, id } = this.#call;
    const rows = await invoke(api.serviceCallerPrefixes, service, {}, id, text(permission, 'permission'));
    const prefixes = rows.map((row) => row.prefix);
    // A permission for exactly one name ends with a zero byte.
    const end = Buffer.alloc(permission.startsWith('kv-') ? 0 : 1);
    return {
      prefixes,
      allows(name) {
        const whole = Buffer.concat([bytes(name, 'name'), end]);
        return prefixes.some((one) => one.equals(whole.subarray(0, one.length)));
      },
    };
  }
}

module.exports = { CallContext, RunningCall };
