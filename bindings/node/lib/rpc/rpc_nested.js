// Ties the calls that a handler makes to the call that it is serving. See types/rpc.d.ts.
'use strict';

const { setMaxListeners } = require('node:events');
const { checkSignal, nanoseconds } = require('../call.js');
const { AspenError } = require('../error.js');
const { Lifetime, currentOrigin } = require('../base/origin.js');

/** @import { CallOptions } from '../index.js' */

const LAST_MOMENT_MS = 50;

/** @type {WeakMap<AbortSignal, AbortSignal>} `AbortSignal.any` lets a timeout's signal be collected before it fires */
const sources = new WeakMap();

/** A call whose handler's own calls inherit its deadline and end with it. */
class Parent {
  #deadline;
  #ended = false;
  /** @type {AbortController | undefined} made by the first call */
  #controller;

  /**
   * @param {number} timeoutNs 0: none
   * @param {boolean} [inheritLifetime] all other operations inherit too
   */
  constructor(timeoutNs, inheritLifetime) {
    this.lifetime = inheritLifetime ? new Lifetime(timeoutNs) : undefined;
    this.#deadline = timeoutNs === 0 ? Infinity : performance.now() + timeoutNs / 1e6;
  }

  end() {
    this.#ended = true;
    this.lifetime?.end();
    // So near the deadline they time out by themselves, with an error that says what they were waiting for.
    if (this.#controller && this.#deadline - performance.now() >= LAST_MOMENT_MS) this.#controller.abort();
  }

  /** @type {(options: CallOptions) => CallOptions} */
  limit({ timeoutMs, signal }) {
    if (timeoutMs !== undefined && typeof timeoutMs !== 'number') nanoseconds(timeoutMs, 'timeoutMs');
    checkSignal(signal);
    const leftMs = this.#deadline - performance.now();
    if (leftMs <= 0 || this.#ended) {
      throw AspenError.local(
        leftMs <= 0 ? 'DEADLINE_EXCEEDED' : 'CANCELLED',
        `the call was not sent: the call that this handler serves has ${leftMs <= 0 ? 'timed out' : 'ended'}; `
          + 'use aspen.detached() for work that must outlive it',
      );
    }
    const limitMs = Math.min(timeoutMs ?? Infinity, leftMs);
    return { timeoutMs: limitMs === Infinity ? timeoutMs : limitMs, signal: this.#signalWith(signal) };
  }

  /**
   * A signal that the end of the call aborts, and `own` too.
   * @param {AbortSignal | undefined} own
   */
  #signalWith(own) {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      setMaxListeners(0, this.#controller.signal);  // each duplex call adds one
    }
    if (own === undefined) return this.#controller.signal;
    const either = AbortSignal.any([this.#controller.signal, own]);
    sources.set(either, own);
    return either;
  }
}

/**
 * The timeout and the signal of a call that starts now. Throws if its parent has ended.
 * @type {(options: CallOptions) => CallOptions}
 */
const underParent = (options) => currentOrigin()?.parent?.limit(options) ?? options;

module.exports = { Parent, underParent };
