// Repos as each other's peers, over channels.
//
// Each connection has a random session. It repeats `hello` on PREFIXall, and gets everything else on PREFIXto/SESSION:
// `welcome` from those that did not know it, a Repo's `message`, and `bye`. A frame is a line of JSON, and then the
// message's bytes.
'use strict';

const { randomUUID } = require('node:crypto');
const { setTimeout: sleep } = require('node:timers/promises');

const { Adapter } = require('./automerge_network.js');
const { nameInStore } = require('../storage/same_store.js');

/** @import * as aspen from '../index.js' */
/** @import { AdapterOptions } from './automerge.js' */
/** @import { RepoMessage } from './automerge_network.js' */

const HELLO_MS = 5000;
const SILENT_HELLOS_MAX = 4;
const PEERS_MAX = 256;
const SESSION = /^[0-9a-f-]{36}$/;

/** @type {(frame: Buffer) => any} */
function decode(frame) {
  const end = frame.indexOf('\n');
  try {
    const header = JSON.parse(frame.toString('utf8', 0, end));
    if (typeof header.peerId !== 'string' || !SESSION.test(header.session)) return undefined;
    return { ...header, data: new Uint8Array(frame.subarray(end + 1)) };
  } catch {
    return undefined;
  }
}

class PeerLink {
  #adapter;
  #stop;
  #session = randomUUID();
  /** @type {Map<string, { session: string, silentHellos: number }>} */
  #peers = new Map();
  /** @type {aspen.Subscription[]} */
  #subscriptions = [];
  #expected = Infinity; // the peers that got the first hello

  /**
   * @param {Adapter} adapter
   * @param {AbortController} stop
   */
  constructor(adapter, stop) {
    this.#adapter = adapter;
    this.#stop = stop;
  }

  async run() {
    const { node } = this.#adapter;
    const { signal } = this.#stop;
    // In this order, because the answers to whatever it says must find it.
    const direct = await this.#subscribe(this.#channel(`to/${this.#session}`));
    const everyone = await this.#subscribe(this.#channel('all'));
    const greet = async () => {
      this.#expected = (await node.publishReport(this.#channel('all'), this.#frame('hello'), { signal })).delivered - 1;
      this.#checkReady();
      for (;;) {
        await sleep(HELLO_MS, undefined, { signal, ref: false });
        for (const [peerId, peer] of this.#peers) if (++peer.silentHellos > SILENT_HELLOS_MAX) this.#dismiss(peerId);
        await node.publish(this.#channel('all'), this.#frame('hello'), { signal });
      }
    };
    await Promise.race([this.#read(direct, true), this.#read(everyone, false), greet()]);
  }

  /** @param {string} name */
  #channel(name) {
    return nameInStore(this.#adapter.store, this.#adapter.prefix + name);
  }

  /** @param {string} channel */
  async #subscribe(channel) {
    const subscription = await this.#adapter.node.subscribe(channel, { retained: false });
    this.#subscriptions.push(subscription);
    if (this.#stop.signal.aborted) subscription.close();
    this.#stop.signal.throwIfAborted();
    return subscription;
  }

  /** @type {(subscription: aspen.Subscription, direct: boolean) => Promise<void>} */
  async #read(subscription, direct) {
    for await (const { data, missed } of subscription) {
      if (direct && missed > 0) throw new Error(`${missed} messages from a peer were lost; connecting again`);
      const frame = decode(data);
      if (frame && frame.session !== this.#session && !this.#stop.signal.aborted) this.#receive(frame);
    }
  }

  /** @param {any} frame */
  #receive({ kind, peerId, session, metadata, message, data }) {
    const peer = this.#peers.get(peerId);
    if (peer && peer.session === session) {
      peer.silentHellos = 0;
      if (kind === 'bye') this.#forget(peerId);
      if (kind === 'message') this.#deliver(peerId, { ...message, ...(data.length > 0 && { data }) });
    } else if (kind === 'message') {
      this.#post(session, this.#frame('bye'));
    } else if ((kind === 'hello' || kind === 'welcome') && (peer || this.#peers.size < PEERS_MAX)) {
      if (peer) this.#dismiss(peerId);
      this.#peers.set(peerId, { session, silentHellos: 0 });
      this.#post(session, this.#frame('welcome'));
      this.#adapter.emit('peer-candidate', { peerId, peerMetadata: metadata ?? {} });
      this.#checkReady();
    }
  }

  /** @type {(peerId: string, message: RepoMessage) => void} */
  #deliver(peerId, message) {
    // Only ephemeral messages are relayed for others.
    this.#adapter.emit('message', message.type === 'ephemeral' ? message : { ...message, senderId: peerId });
  }

  #checkReady() {
    if (this.#peers.size >= this.#expected) this.#adapter.markReady();
  }

  /** @type {(kind: string, message?: RepoMessage) => Buffer} */
  #frame(kind, message) {
    const { peerId, peerMetadata } = this.#adapter;
    const content = message ? { message: { ...message, data: undefined } } : { metadata: peerMetadata };
    const header = JSON.stringify({ kind, peerId, session: this.#session, ...content });
    return Buffer.concat([Buffer.from(`${header}\n`), message?.data ?? Buffer.alloc(0)]);
  }

  /** @type {(session: string, frame: Buffer) => void} */
  #post(session, frame) {
    this.#adapter.node.publish(this.#channel(`to/${session}`), frame).catch((error) => {
      if (error.code === 'LIMIT_EXCEEDED') this.#adapter.report(error); // a new connection would send it again
      else this.#stop.abort(error);
    });
  }

  /** @param {string} peerId */
  #forget(peerId) {
    this.#peers.delete(peerId);
    this.#adapter.emit('peer-disconnected', { peerId });
  }

  /** @param {string} peerId */
  #dismiss(peerId) {
    const peer = this.#peers.get(peerId);
    if (peer) this.#post(peer.session, this.#frame('bye'));
    this.#forget(peerId);
  }

  /** @param {RepoMessage} message */
  send(message) {
    const peer = this.#peers.get(message.targetId);
    if (peer) this.#post(peer.session, this.#frame('message', message));
  }

  close() {
    for (const subscription of this.#subscriptions) subscription.close();
    for (const peerId of this.#peers.keys()) this.#dismiss(peerId);
  }
}

class AspenPeerAdapter extends Adapter {
  /**
   * @param {aspen.Node | aspen.Store} store
   * @param {AdapterOptions} [options]
   */
  constructor(store, options) {
    super(store, options, (adapter, stop) => new PeerLink(adapter, stop));
  }
}

module.exports = { AspenPeerAdapter };
