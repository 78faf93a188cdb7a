// Runs the daemons of one kind on this node. See types/daemon.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { bytes } = require('../call.js');
const { DaemonEvent, inDaemon } = require('./daemon_event.js');
const { FailureLog } = require('../base/failure.js');
const { describe, receive } = require('../base/inbound.js');
const { handling } = require('../monitoring/interceptors.js');
const { invoke } = require('../base/operation.js');
const { under } = require('../base/origin.js');
const { isolated } = require('../base/context.js');
const { requireRun } = require('../base/generators.js');

/** @import * as aspen from '../index.js' */

const failures = new FailureLog();

/**
 * A hosted daemon. Control events go ahead of its other work.
 * @typedef {{
 *   daemon?: aspen.Daemon, controls: api.DaemonWork[], queue: api.DaemonWork[], busy: boolean, replayer: string,
 * }} Instance
 */

const EMPTY = new Uint8Array();

/** @type {WeakMap<object, number>} */
const restoredVersions = new WeakMap();

/**
 * Gives a class `restoredVersion`. It is not a field, which a snapshot would include and a frozen object would refuse.
 * @param {object} prototype
 */
function defineRestoredVersion(prototype) {
  if ('restoredVersion' in prototype) return;
  Reflect.defineProperty(prototype, 'restoredVersion', {
    configurable: true,
    get() {
      return restoredVersions.get(this);
    },
    set(value) {  // the class has its own field of this name
      Object.defineProperty(this, 'restoredVersion', { value, configurable: true, enumerable: true, writable: true });
    },
  });
}

/** @implements {aspen.DaemonHost} */
class DaemonHost {
  #owner;
  #handle;
  #Class;
  /** @type {Map<bigint, Instance>} */
  #instances = new Map();
  #closed = false;

  /**
   * @param {import('../base/operation.js').Owner} owner
   * @param {api.DaemonHostHandle} handle
   * @param {string} kind
   * @param {new () => aspen.Daemon} Class
   */
  constructor(owner, handle, kind, Class) {
    this.kind = kind;
    this.#owner = owner;
    this.#handle = handle;
    this.#Class = Class;
    defineRestoredVersion(Class.prototype);
    const fetch = () => invoke(api.daemonHostNext, handle, {});
    // Not declared: an App waits for it.
    this.closed = receive(owner, `host of ${kind}`, fetch, (work) => this.#enqueue(work)).then(() => this.#end());
  }

  // Work continues until the engine has moved the daemons.
  close() {
    api.daemonHostClose(this.#handle);
  }

  #end() {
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
    const instance = this.#instances.get(work.instance) ?? { controls: [], queue: [], busy: false, replayer: '' };
    this.#instances.set(work.instance, instance);
    (work.kind === api.WORK_KIND_CONTROL ? instance.controls : instance.queue).push(work);
    if (!instance.busy) void inDaemon.run(instance, () => this.#workOff(instance));
  }

  /** @param {Instance} instance */
  async #workOff(instance) {
    instance.busy = true;
    for (let work; (work = instance.controls.shift() ?? instance.queue.shift()); ) {
      if (this.#closed || this.#owner.closed || !this.#instances.has(work.instance)) return;
      instance.replayer = work.replaying ? work.name : '';
      try {
        const [origin, perform] = [{ handler: work.handler }, this.#perform.bind(this, instance, work)];
        const answer = await isolated(() => under(origin, perform));
        api.daemonHostAnswer(this.#handle, work.id, answer);
      } catch (error) {
        if (!work.replaying && !this.#owner.closed) failures.report(`daemon ${JSON.stringify(work.name)}`, error);
        api.daemonHostFail(this.#handle, work.id, describe(error));
      }
    }
    instance.replayer = '';
    instance.busy = false;
  }

  /**
   * @param {Instance} instance
   * @param {api.DaemonWork} work
   * @returns {Promise<Uint8Array>}
   */
  async #perform(instance, work) {
    const { kind } = work;
    if (kind === api.WORK_KIND_CREATE) instance.daemon = new this.#Class();
    const { daemon } = instance;
    if (daemon === undefined) throw new Error("the daemon's constructor failed");
    if (kind === api.WORK_KIND_PROCESS) return this.#process(daemon, work);
    if (kind === api.WORK_KIND_SNAPSHOT) return this.#snapshot(daemon, work);
    if (kind === api.WORK_KIND_RESTORE) requireRun(await this.#restore(daemon, work), "the daemon's restore");
    if (kind === api.WORK_KIND_CONTROL) {
      requireRun(await daemon.onControl?.(new DaemonEvent(work, { host: null })), 'onControl()');
    }
    return EMPTY;
  }

  /** @type {(daemon: aspen.Daemon, work: api.DaemonWork) => Promise<Uint8Array>} */
  async #process(daemon, work) {
    /** @type {{ host: api.DaemonHostHandle | null }} */
    const open = { host: this.#handle };
    const event = new DaemonEvent(work, open);
    try {
      if (work.event <= api.DAEMON_EVENT_TIMER) {
        return bytes((await this.#intercepted(event, () => daemon.process(event))) ?? EMPTY, 'the result of process()');
      }
      if (daemon.onExit) requireRun(await this.#intercepted(event, () => daemon.onExit?.(event)), 'onExit()');
      return EMPTY;
    } finally {
      open.host = null;
    }
  }

  /** @type {<T>(event: DaemonEvent, run: () => T | Promise<T>) => T | Promise<T>} */
  #intercepted(event, run) {
    if (this.#owner.interceptors === undefined) return run();
    const { daemon: name, position, replaying } = event;
    return handling(this.#owner, { kind: 'daemon_event', name, id: String(position), replaying }, event, run);
  }

  /** @type {(daemon: aspen.Daemon, work: api.DaemonWork) => Promise<Uint8Array>} */
  async #snapshot(daemon, work) {
    if (!daemon.snapshotParts) return bytes(await daemon.snapshot?.(), 'the result of snapshot()');
    for await (const part of daemon.snapshotParts()) {
      await invoke(api.daemonHostWrite, this.#handle, {}, work.id, bytes(part, 'a part of a snapshot'));
    }
    return EMPTY;
  }

  /** @type {(daemon: aspen.Daemon, work: api.DaemonWork) => Promise<void>} */
  async #restore(daemon, work) {
    restoredVersions.set(daemon, work.version);
    if (daemon.restoreFrom) return daemon.restoreFrom(this.#stateParts(work));
    const state = Buffer.alloc(Number(work.size));
    let offset = 0;
    for await (const part of this.#stateParts(work)) offset += part.copy(state, offset);
    return daemon.restore?.(state);
  }

  /** @param {api.DaemonWork} work */
  async *#stateParts({ id, data }) {
    for (let part = data; part.length > 0; part = await invoke(api.daemonHostRead, this.#handle, {}, id)) yield part;
  }
}

module.exports = { DaemonHost };
