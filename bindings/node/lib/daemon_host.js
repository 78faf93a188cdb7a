// Runs the daemons of one kind on this node. See types/daemon.d.ts.
'use strict';

const api = require('./api_gen.js');
const { bytes } = require('./call.js');
const { describe, receive } = require('./inbound.js');
const { invoke } = require('./operation.js');

/** @import * as aspen from './index.js' */

/**
 * A hosted daemon. `tail` settles when its last queued item has been answered.
 * @typedef {{ daemon?: aspen.Daemon, tail: Promise<void> }} Instance
 */

const EMPTY = new Uint8Array();

/** @implements {aspen.DaemonHost} */
class DaemonHost {
  #owner;
  #handle;
  #Class;
  /** @type {Map<bigint, Instance>} */
  #instances = new Map();
  #closed = false;

  /**
   * @param {import('./operation.js').Owner} owner
   * @param {api.DaemonHostHandle} handle
   * @param {string} kind
   * @param {new () => aspen.Daemon} Class
   */
  constructor(owner, handle, kind, Class) {
    this.kind = kind;
    this.#owner = owner;
    this.#handle = handle;
    this.#Class = Class;
    const fetch = () => invoke(api.daemonHostNext, handle, {});
    void receive(owner, `host of ${kind}`, fetch, (work) => this.#enqueue(work)).then(() => this.close());
  }

  close() {
    this.#closed = true;
    this.#instances.clear();
    api.daemonHostClose(this.#handle);
  }

  [Symbol.dispose]() {
    this.close();
  }

  /** @param {api.DaemonWork} work */
  #enqueue(work) {
    if (work.kind === api.WORK_KIND_DESTROY) {
      this.#instances.delete(work.instance);
      return;
    }
    const instance = this.#instances.get(work.instance) ?? { tail: Promise.resolve() };
    this.#instances.set(work.instance, instance);
    instance.tail = instance.tail.then(async () => {
      if (this.#closed || this.#owner.closed || !this.#instances.has(work.instance)) return;
      try {
        api.daemonHostAnswer(this.#handle, work.id, await this.#perform(instance, work));
      } catch (error) {
        api.daemonHostFail(this.#handle, work.id, describe(error));
      }
    });
  }

  /**
   * @param {Instance} instance
   * @param {api.DaemonWork} work
   * @returns {Promise<Uint8Array>}
   */
  async #perform(instance, { kind, name, data, channel, position, missed }) {
    if (kind === api.WORK_KIND_CREATE) instance.daemon = new this.#Class();
    const { daemon } = instance;
    if (daemon === undefined) throw new Error("the daemon's constructor failed");
    if (kind === api.WORK_KIND_PROCESS) {
      const event = { daemon: name, data, channel: channel || null, position, missed: Number(missed) };
      return bytes((await daemon.process(event)) ?? EMPTY, 'the result of process()');
    }
    if (kind === api.WORK_KIND_SNAPSHOT) return bytes(await daemon.snapshot(), 'the result of snapshot()');
    if (kind === api.WORK_KIND_RESTORE) await daemon.restore(data);
    return EMPTY;
  }
}

module.exports = { DaemonHost };
