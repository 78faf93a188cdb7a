// Hands out the engine's batches one item at a time. See types/handle.d.ts.
'use strict';

const { checkSignal, readTimeoutMs } = require('../call.js');
const { AspenError } = require('../error.js');
const { knownOptions } = require('./operation.js');

/** @import { CallOptions } from '../index.js' */
/** @import { Owner } from './operation.js' */

const WAITING = 'another next() is waiting, and gets the next item even if it has lost a race; await it first, ' +
  'or limit it with timeoutMs or signal';

/** @template T */
class Reader {
  #owner;
  #fetch;
  #release;
  #signal;
  /** @type {T[]} the unread part of the last batch, in reverse */
  #unread = [];
  #waiting = false;
  #closed = false;

  /**
   * @param {Owner} owner
   * @param {(options: CallOptions) => Promise<T[]>} fetch an empty batch is the end
   * @param {() => void} release
   * @param {AbortSignal | undefined} signal the default of every read
   */
  constructor(owner, fetch, release, signal) {
    this.#owner = owner;
    this.#fetch = fetch;
    this.#release = release;
    this.#signal = signal;
  }

  /**
   * @param {CallOptions} [options]
   * @returns {Promise<T | null>}
   */
  async next(options) {
    const { timeoutMs, signal = this.#signal } = knownOptions(options);
    checkSignal(signal);
    const limitMs = readTimeoutMs(this.#owner.handle, timeoutMs);
    if (this.#unread.length === 0 && !this.#ended) {
      if (this.#waiting) throw AspenError.local('INVALID_ARGUMENT', WAITING);
      this.#waiting = true;
      try {
        this.#unread = (await this.#fetch({ timeoutMs: limitMs, signal })).reverse();
      } catch (error) {
        if (!this.#ended) throw error;
      } finally {
        this.#waiting = false;
      }
    }
    return this.#ended ? null : this.#unread.pop() ?? null;
  }

  get #ended() {
    return this.#closed || this.#owner.closed;
  }

  // An item that is at hand bypasses the generator, which would take several promises for it.
  [Symbol.asyncIterator]() {
    const items = this.#items();
    const resume = items.next.bind(items);
    let started = false;
    let pending = 0;
    items.next = () => {
      if (started && pending === 0 && this.#unread.length > 0 && !this.#ended && !this.#signal?.aborted) {
        return Promise.resolve({ value: /** @type {T} */ (this.#unread.pop()), done: false });
      }
      started = true;
      pending++;
      return resume().finally(() => pending--);
    };
    return items;
  }

  /** @returns {AsyncGenerator<T, void, undefined>} */
  async *#items() {
    try {
      for (let item = await this.next(); item !== null; item = await this.next()) yield item;
    } finally {
      this.close();
    }
  }

  close() {
    this.#closed = true;
    this.#unread = [];
    this.#release();
  }

  [Symbol.dispose]() {
    this.close();
  }
}

module.exports = { Reader };
