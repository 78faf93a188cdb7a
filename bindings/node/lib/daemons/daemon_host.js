// Runs the daemons of one kind on this node. See types/daemon.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const native = /** @type {Record<string, Function>} */ (require('../native.js'));
const { bytes, newTag, run } = require('../call.js');
const { DaemonEvent, inDaemon, inDaemonMethod } = require('./daemon_event.js');
const { handOvers, settledNow } = require('./daemon_exit.js');
const { errorClass } = require('../error.js');
const { FailureLog } = require('../base/failure.js');
const { describe, receive } = require('../base/inbound.js');
const { handling } = require('../monitoring/interceptors.js');
const { invoke } = require('../base/operation.js');
const { under } = require('../base/origin.js');
const { isolated, isolator } = require('../base/context.js');
const { isError } = require('../base/realm.js');
const { requireRun } = require('../base/generators.js');

/** @import * as aspen from '../index.js' */

const failures = new FailureLog();

/**
 * Work that yields where an async function would await. Unlike such a function, it can be resumed at exit.
 * @template [T=void]
 * @typedef {Generator<unknown, T, any>} Steps
 */

/**
 * A work item in progress. It has `awaited` while it is suspended, and is `writing` if the engine will settle that.
 * @typedef {{ work: api.DaemonWork, steps?: Steps, awaited?: { value: unknown } | undefined, writing?: boolean }} Task
 */

/**
 * A hosted daemon. Control events go ahead of its other work.
 * @typedef {{
 *   daemon?: aspen.Daemon, name: string, controls: api.DaemonWork[], queue: api.DaemonWork[], task?: Task | undefined,
 *   busy: boolean, replayer: string,
 * }} Instance
 */

/** @type {PromiseSettledResult<undefined>} */
const PROCEED = { status: 'fulfilled', value: undefined };

/**
 * The generated decoder of a batch. api.daemonHostNext applies it in a `then`, which would never run at exit.
 * @type {(flat: unknown) => api.DaemonWork[]}
 */
const readBatch = (() => {
  const real = native.daemonHostNext;
  native.daemonHostNext = () => ({ then: (/** @type {Function} */ read) => read });
  const read = /** @type {Function} */ (api.daemonHostNext)();
  native.daemonHostNext = real;
  return read;
})();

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

/**
 * Runs a task to its next wait, which it returns, or to its end.
 * @type {(task: Task, outcome: PromiseSettledResult<unknown>) => Task['awaited']}
 */
function resume(task, outcome) {
  task.awaited = undefined;
  const step = outcome.status === 'fulfilled' ? task.steps?.next(outcome.value) : task.steps?.throw(outcome.reason);
  return (task.awaited = step?.done ? undefined : step);
}

/** @param {Task} task */
async function finish(task) {
  for (let awaited = resume(task, PROCEED); awaited;) {
    try {
      awaited = resume(task, { status: 'fulfilled', value: await awaited.value });
    } catch (reason) {
      awaited = resume(task, { status: 'rejected', reason });
    }
  }
}

/**
 * Like `finish`, without waiting. A task that waits for the program can never resume, so it loses its `awaited`.
 * @param {Task} task
 */
function finishAtExit(task) {
  while (task.awaited) {
    // onControl() does not change the state, so the snapshot need not wait for it.
    const outcome = settledNow(task.awaited.value) ?? (task.work.kind === api.WORK_KIND_CONTROL ? PROCEED : undefined);
    if (outcome) resume(task, outcome);
    else if (task.writing) return;
    else task.awaited = undefined;
  }
}

/** @type {<T>(task: Task, drive: (task: Task) => T) => T} */
const inHandler = (task, drive) => isolated(() => under({ handler: task.work.handler }, () => drive(task)));

/** @implements {aspen.DaemonHost} */
class DaemonHost {
  #owner;
  #handle;
  #Class;
  /** @type {Map<bigint, Instance>} */
  #instances = new Map();
  #closed = false;
  /** @type {Promise<unknown> | undefined} the addon's promise of the latest batch */
  #batch;
  #taken = 0;  // items of that batch
  #isolate = isolator();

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
    const fetch = () => run((/** @type {number} */ tag) => this.#fetch(tag)).then(readBatch);
    // Not declared: an App waits for it.
    this.closed = receive(owner, `host of ${kind}`, fetch, (work) => {
      const instance = this.#enqueue(work);
      if (instance && !instance.busy) void inDaemon.run(instance, () => this.#workOff(instance));
    }).then(() => this.#end());
    if (!native.simulator) handOvers.add(this.#handOver);
  }

  // Work continues until the engine has moved the daemons.
  close() {
    api.daemonHostClose(this.#handle);
  }

  #end() {
    this.#closed = true;
    this.#instances.clear();
    handOvers.delete(this.#handOver);
    api.daemonHostClose(this.#handle);
  }

  [Symbol.dispose]() {
    this.close();
  }

  /** @param {number} tag */
  #fetch(tag) {
    this.#taken = 0;
    return (this.#batch = native.daemonHostNext(this.#handle, tag, 0));
  }

  /** @param {api.DaemonWork} work */
  #enqueue(work) {
    this.#taken++;
    if (work.kind === api.WORK_KIND_DESTROY) {
      this.#instances.delete(work.instance);
      return undefined;
    }
    const instance = this.#instances.get(work.instance) ?? { name: work.name, controls: [], queue: [], busy: false, replayer: '' };
    this.#instances.set(work.instance, instance);
    (work.kind === api.WORK_KIND_CONTROL ? instance.controls : instance.queue).push(work);
    return instance;
  }

  /** @param {Instance} instance */
  #nextTask(instance) {
    const work = instance.controls.shift() ?? instance.queue.shift();
    if (!work || this.#closed || this.#owner.closed || !this.#instances.has(work.instance)) return undefined;
    /** @type {Task} */
    const task = { work, awaited: { value: undefined } };
    task.steps = this.#answer(instance, task);
    return (instance.task = task);
  }

  /** @param {Instance} instance */
  async #workOff(instance) {
    instance.busy = true;
    for (let task; (task = this.#nextTask(instance));) await inHandler(task, finish);
    instance.busy = false;
  }

  /** @type {() => import('./daemon_exit.js').HandOver} */
  #handOver = () => {
    /** @type {Set<Instance>} */
    const stuck = new Set();
    const unsaved = () => Array.from(new Set([...stuck, ...this.#instances.values()]), ({ name }) => name);
    if (inDaemonMethod()) return { poll: () => false, unsaved };
    this.close();
    const poll = () => {
      for (const instance of this.#instances.values()) {
        if (!stuck.has(instance) && !this.#workOffAtExit(instance)) stuck.add(instance);
      }
      this.#receiveAtExit();
      if (this.#closed) return false;
      return stuck.size === 0 || [...this.#instances.values()].some((instance) => !stuck.has(instance));
    };
    return { poll, unsaved };
  };

  #receiveAtExit() {
    native.drain();
    const outcome = settledNow(this.#batch);
    if (!outcome) return;
    const batch = outcome.status === 'fulfilled' ? readBatch(outcome.value) : [];
    for (const work of batch.slice(this.#taken)) this.#enqueue(work);
    if (batch.length === 0) this.#end();
    else this.#fetch(native.newTag());
  }

  /**
   * Returns false if the daemon is stuck in a method.
   * @param {Instance} instance
   */
  #workOffAtExit(instance) {
    for (;;) {
      const task = instance.task ?? this.#nextTask(instance);
      if (!task) return true;
      this.#isolate(() => inDaemon.run(instance, () => inHandler(task, finishAtExit)));
      if (instance.task) return task.awaited !== undefined;
    }
  }

  /** @type {(instance: Instance, task: Task) => Steps} */
  *#answer(instance, task) {
    const { work } = task;
    instance.replayer = work.replaying ? work.name : '';
    try {
      api.daemonHostAnswer(this.#handle, work.id, yield* this.#perform(instance, task));
    } catch (error) {
      if (!work.replaying && !this.#owner.closed) failures.report(`daemon ${JSON.stringify(work.name)}`, error);
      api.daemonHostFail(this.#handle, work.id, describe(error));
    }
    instance.replayer = '';
    instance.task = undefined;
  }

  /** @type {(instance: Instance, task: Task) => Steps<Uint8Array>} */
  *#perform(instance, task) {
    const { work } = task;
    const { kind } = work;
    if (kind === api.WORK_KIND_CREATE) instance.daemon = new this.#Class();
    const { daemon } = instance;
    if (daemon === undefined) throw new Error("the daemon's constructor failed");
    if (kind === api.WORK_KIND_PROCESS) return yield* this.#process(daemon, work);
    if (kind === api.WORK_KIND_SNAPSHOT) return yield* this.#snapshot(daemon, task);
    if (kind === api.WORK_KIND_RESTORE) requireRun(yield this.#restore(daemon, work), "the daemon's restore");
    if (kind === api.WORK_KIND_CONTROL) {
      requireRun(yield daemon.onControl?.(new DaemonEvent(work, { host: null })), 'onControl()');
    }
    return EMPTY;
  }

  /** @type {(daemon: aspen.Daemon, work: api.DaemonWork) => Steps<Uint8Array>} */
  *#process(daemon, work) {
    /** @type {{ host: api.DaemonHostHandle | null }} */
    const open = { host: this.#handle };
    const event = new DaemonEvent(work, open);
    try {
      if (work.event <= api.DAEMON_EVENT_TIMER) {
        return bytes((yield this.#intercepted(event, () => daemon.process(event))) ?? EMPTY, 'the result of process()');
      }
      if (daemon.onExit) requireRun(yield this.#intercepted(event, () => daemon.onExit?.(event)), 'onExit()');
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

  /** @type {(daemon: aspen.Daemon, task: Task) => Steps<Uint8Array>} */
  *#snapshot(daemon, task) {
    if (!daemon.snapshotParts) return bytes(yield daemon.snapshot?.(), 'the result of snapshot()');
    const parts = daemon.snapshotParts();
    if (Symbol.asyncIterator in Object(parts)) yield this.#writeAll(task.work, parts);
    else for (const part of /** @type {Iterable<aspen.Bytes>} */ (parts)) yield* this.#write(task, yield part);
    return EMPTY;
  }

  /** @type {(work: api.DaemonWork, parts: Iterable<aspen.Bytes> | AsyncIterable<aspen.Bytes>) => Promise<void>} */
  async #writeAll({ id }, parts) {
    for await (const part of parts) await invoke(api.daemonHostWrite, this.#handle, {}, id, bytes(part, 'a part of a snapshot'));
  }

  /** @type {(task: Task, part: aspen.Bytes) => Steps} */
  *#write(task, part) {
    task.writing = true;
    try {
      yield api.daemonHostWrite(this.#handle, newTag(), 0, task.work.id, bytes(part, 'a part of a snapshot'));
    } catch (/** @type {any} */ failure) {
      throw isError(failure) ? failure : new (errorClass(failure.number))(failure);
    } finally {
      task.writing = false;
    }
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
