// The cluster as a peer of a Repo. The documents layer answers its sync messages, and a watch tells when to send more.
'use strict';

const { setImmediate: nextTurn } = require('node:timers/promises');

const { Adapter } = require('./automerge_network.js');
const { UnsentEdits } = require('./automerge_unsent.js');
const { beforeClose } = require('../base/before_close.js');
const { nameInStore } = require('../storage/same_store.js');

/** @import * as aspen from '../index.js' */
/** @import { AdapterOptions } from './automerge.js' */
/** @import { RepoMessage } from './automerge_network.js' */
/**
 * @typedef {object} Exchange The state of one document.
 * @property {RepoMessage[]} inbox From the Repo, and not yet passed on.
 * @property {string[]} heads Of the last message to the Repo.
 * @property {string[] | undefined} announced The heads that the watch gave last, until they are looked at.
 * @property {boolean} busy
 * @property {boolean} refused Its later changes would depend on the refused one, so none is passed on.
 */

// Failures that concern one document, and that a new connection would not cure.
const REFUSALS = ['BAD_REQUEST', 'LIMIT_EXCEEDED', 'PERMISSION_DENIED', 'INVALID_ARGUMENT', 'CORRUPT'];
const CALLS_MAX = 16;
const CALL_MS = 60_000;

/** @type {(adapter: Adapter) => string} */
const clusterPeerId = ({ store, node, prefix }) => nameInStore(store, `aspen:${node.id}:${prefix}`);

/** @type {Set<AspenSyncAdapter>} Those whose Repo has no storage, and may have edits that the cluster lacks. */
const unsettled = new Set();
process.on('exit', () => {
  if (unsettled.size === 0) return;
  process.stderr.write('aspen/automerge: edits may be lost, because flush() does nothing in a Repo without storage; ' +
    'add AspenStorageAdapter, or await node.close() before the exit\n');
});

class SyncLink {
  #adapter;
  #stop;
  #peerId;
  #turn;
  #announced = false;
  /** @type {Map<string, Exchange>} */
  #exchanges = new Map();
  /** @type {Set<string>} The documents with something to do. */
  #due = new Set();
  #calls = 0;

  /**
   * @param {Adapter} adapter
   * @param {AbortController} stop
   * @param {Promise<unknown>} turn Resolves when nothing else speaks as this peer.
   */
  constructor(adapter, stop, turn) {
    this.#turn = turn;
    this.#adapter = adapter;
    this.#stop = stop;
    this.#peerId = clusterPeerId(adapter);
  }

  async run() {
    await this.#turn;
    const { store, prefix } = this.#adapter;
    const options = { load: true, signal: this.#stop.signal };
    /** @type {AsyncIterable<any>} */
    const events = store.plugins.callStream('docs.watch_all', { prefix, existing: false }, options);
    for await (const { synced, name, heads } of events) {
      if (this.#stop.signal.aborted) return;
      if (synced) {
        this.#announced = true;
        this.#adapter.emit('peer-candidate', { peerId: this.#peerId, peerMetadata: { isEphemeral: true } });
        this.#adapter.markReady();
      } else if (heads) {
        this.#update(name.slice(prefix.length), (exchange) => { exchange.announced = heads; });
      }
    }
  }

  /** @param {RepoMessage} message */
  send(message) {
    const { type, documentId: id } = message;
    if (!id || (type !== 'sync' && type !== 'request')) return;
    if (!this.#exchanges.has(id)) {
      this.#exchanges.set(id, { inbox: [], heads: [], announced: undefined, busy: false, refused: false });
    }
    this.#update(id, (exchange) => exchange.refused || exchange.inbox.push(message));
  }

  close() {
    if (this.#announced) this.#adapter.emit('peer-disconnected', { peerId: this.#peerId });
  }

  /** @type {(id: string, change: (exchange: Exchange) => unknown) => void} */
  #update(id, change) {
    const exchange = this.#exchanges.get(id);
    if (!exchange) return;
    change(exchange);
    if (!exchange.busy) this.#due.add(id);
    this.#startCalls();
  }

  #startCalls() {
    for (const id of this.#due) {
      if (this.#calls === CALLS_MAX || this.#stop.signal.aborted) return;
      const exchange = /** @type {Exchange} */ (this.#exchanges.get(id));
      this.#due.delete(id);
      this.#calls++;
      exchange.busy = true;
      this.#exchange(id, exchange).catch((error) => this.#stop.abort(error)).finally(() => {
        this.#calls--;
        exchange.busy = false;
        if (exchange.inbox.length > 0 || exchange.announced) this.#due.add(id);
        this.#startCalls();
      });
    }
  }

  /** @type {(id: string, exchange: Exchange) => Promise<void>} */
  async #exchange(id, exchange) {
    const [inbox, { announced, heads: since }] = [exchange.inbox.splice(0), exchange];
    exchange.announced = undefined;
    if (inbox.length === 0 && String(announced ?? since) === String(since)) return;
    const { store, prefix } = this.#adapter;
    const messages = inbox.map(({ data }) => Buffer.from(data ?? []).toString('base64'));
    const requested = inbox.at(-1)?.type === 'request';
    /** @type {any} */
    let reply;
    try {
      reply = await store.plugins.call('docs.sync', { name: prefix + id, messages, since }, { timeoutMs: CALL_MS });
    } catch (cause) {
      const error = /** @type {aspen.AspenError} */ (cause);
      if (!REFUSALS.includes(error.code)) throw error;
      Object.assign(exchange, { refused: true, inbox: [] });
      this.#adapter.report(error);
    }
    if (this.#stop.signal.aborted) return;
    const addressed = { senderId: this.#peerId, targetId: this.#adapter.peerId, documentId: id };
    if (requested && !reply?.heads.length) {
      this.#adapter.emit('message', { ...addressed, type: 'doc-unavailable' });
    } else if (reply) {
      exchange.heads = reply.heads;
      this.#adapter.emit('message', { ...addressed, type: 'sync', data: Buffer.from(reply.message, 'base64') });
    }
  }
}

class AspenSyncAdapter extends Adapter {
  /** @type {UnsentEdits | undefined} */
  #unsent;
  /** @type {Promise<Map<string, Buffer[]>>} */
  #collected = Promise.resolve(new Map());
  #stored = Promise.resolve();
  #hasOnlyCopy = false; // it is connected to a Repo without storage
  #settle = async () => {
    await nextTurn(); // a new Repo connects its adapters a moment later
    this.disconnect();
    return this.#stored;
  };

  /**
   * @param {aspen.Node | aspen.Store} store
   * @param {AdapterOptions} [options]
   */
  constructor(store, options) {
    super(store, options, (adapter, stop) => new SyncLink(adapter, stop, this.#collected));
    beforeClose(this.node).add(this.#settle);
  }

  /** @type {(peerId: string, peerMetadata?: object) => void} */
  connect(peerId, peerMetadata) {
    super.connect(peerId, peerMetadata);
    this.#hasOnlyCopy = 'storageId' in this.peerMetadata && this.peerMetadata.storageId === undefined;
    if (this.#hasOnlyCopy) {
      unsettled.add(this);
      beforeClose(this.node).add(this.#settle);
    } else {
      beforeClose(this.node).delete(this.#settle);
    }
  }

  /** @param {RepoMessage} message */
  send(message) {
    if (this.#unsent) this.#unsent.inbox.push(message);
    else super.send(message);
  }

  disconnect() {
    super.disconnect();
    if (!this.#hasOnlyCopy) return;
    this.#hasOnlyCopy = false;
    const collected = this.#collected = this.#collected.then(() => {
      this.#unsent = new UnsentEdits();
      return this.#unsent.collect(this, clusterPeerId(this)).finally(() => { this.#unsent = undefined; });
    });
    const stored = this.#stored = this.#stored.then(async () => {
      await this.#store(await collected).catch(this.report);
      if (this.#hasOnlyCopy || this.#stored !== stored) return;
      unsettled.delete(this);
      beforeClose(this.node).delete(this.#settle);
    });
  }

  /** @param {Map<string, Buffer[]>} unsent */
  async #store(unsent) {
    for (const [id, messages] of unsent) {
      const request = { name: this.prefix + id, messages: messages.map((message) => message.toString('base64')) };
      await this.store.plugins.call('docs.sync', request, { load: true, timeoutMs: CALL_MS }).catch((error) => {
        if (!REFUSALS.includes(error.code)) throw error;
        this.report(error);
      });
    }
  }
}

module.exports = { AspenSyncAdapter };
