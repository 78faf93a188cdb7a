// What the two network adapters share: a connection that is made again after any failure.
//
// A Repo assumes that a connected peer gets every message. So an adapter never skips one: it ends the connection and
// reports its peers as gone, and the Repo starts the sync protocol anew with each that returns.
'use strict';

const { EventEmitter } = require('node:events');
const { setTimeout: sleep } = require('node:timers/promises');

const { knownOptions } = require('../base/operation.js');
const { detached } = require('../base/origin.js');
const { nodeOf } = require('../storage/same_store.js');

/** @import * as aspen from '../index.js' */
/** @import { AdapterOptions } from './automerge.js' */
/**
 * @typedef {{ type: string, senderId?: string, targetId: string, documentId?: string, data?: Uint8Array }} RepoMessage
 * @typedef {object} Link One connection.
 * @property {() => Promise<void>} run Lasts as long as the connection.
 * @property {(message: RepoMessage) => void} send
 * @property {() => void} close Reports its peers as gone.
 */

const RETRY_MS_MIN = 100;
const RETRY_MS_MAX = 5000;
const READY_MS_MAX = 3000; // after this a Repo that is offline goes on with what it has

class Adapter extends EventEmitter {
  peerId = '';
  /** @type {object} */
  peerMetadata = {};
  #makeLink;
  /** @type {Link | undefined} */
  #link;
  /** @type {AbortController | undefined} */
  #connection;
  #ready = false;
  #resolveReady = () => {};
  /** @type {Promise<void>} */
  #whenReady = new Promise((resolve) => { this.#resolveReady = resolve; });

  /**
   * @param {aspen.Node | aspen.Store} store
   * @param {(AdapterOptions & { timeoutMs?: never }) | undefined} options
   * @param {(adapter: Adapter, stop: AbortController) => Link} makeLink A link fails by aborting `stop`.
   */
  constructor(store, options, makeLink) {
    super();
    const { prefix = 'repo/', onError } = knownOptions(options, 'prefix', 'onError');
    if (!prefix.endsWith('/')) throw new TypeError('prefix must end in /');
    this.store = store;
    this.node = nodeOf(store);
    this.prefix = prefix;
    /** @type {(error: Error) => void} */
    this.report = onError ?? ((error) => process.emitWarning(`aspen/automerge: ${error.message}`));
    this.#makeLink = makeLink;
  }

  isReady() {
    return this.#ready;
  }

  whenReady() {
    return this.#whenReady;
  }

  markReady() {
    this.#ready = true;
    this.#resolveReady();
  }

  /** @type {(peerId: string, peerMetadata?: object) => void} */
  connect(peerId, peerMetadata) {
    this.disconnect();
    this.peerId = peerId;
    this.peerMetadata = peerMetadata ?? this.peerMetadata;
    this.#connection = new AbortController();
    setTimeout(() => this.markReady(), READY_MS_MAX).unref();
    void detached(this.#stayConnected.bind(this, this.#connection.signal));
  }

  /** @param {AbortSignal} disconnected */
  async #stayConnected(disconnected) {
    for (let retryMs = RETRY_MS_MIN; !disconnected.aborted; retryMs = Math.min(2 * retryMs, RETRY_MS_MAX)) {
      const [stop, began] = [new AbortController(), Date.now()];
      const link = this.#link = this.#makeLink(this, stop);
      const abort = () => stop.abort();
      disconnected.addEventListener('abort', abort);
      await new Promise((resolve) => {
        stop.signal.addEventListener('abort', () => {
          this.#link = undefined;
          link.close();
          resolve(undefined);
        });
        link.run().then(() => stop.abort({ code: 'SHUTDOWN' }), (error) => stop.abort(error));
      });
      disconnected.removeEventListener('abort', abort);
      this.markReady();
      if (disconnected.aborted || stop.signal.reason.code === 'SHUTDOWN') return;
      if (Date.now() - began > 4 * RETRY_MS_MAX) retryMs = RETRY_MS_MIN;
      this.report(stop.signal.reason);
      await sleep(retryMs, undefined, { signal: disconnected }).catch(() => {});
    }
  }

  /** @param {RepoMessage} message */
  send(message) {
    this.#link?.send(message);
  }

  disconnect() {
    this.#connection?.abort();
  }
}

module.exports = { Adapter };
