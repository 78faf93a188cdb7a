// Keeps a workflow's rejected promises from ending the process, and finds those that nothing awaits.
//
// A branch can fail long before the workflow awaits it, and Node.js takes that for an unhandled rejection. So a hook
// gives a handler to each promise that the workflow's own code makes. Those of steps and of other code get none.
'use strict';

const { promiseHooks } = require('node:v8');
const { handlers } = require('../jobs/job_attempt.js');
const { Rejections } = require('./workflow_rejections.js');
const { hasBaseClass } = require('../base/realm.js');

const { then } = Promise.prototype;

let watches = 0;
/** @type {Function | undefined} */
let removeHook;
/** @type {Rejections | undefined} in place of the hook */
let rejections;
let adding = false;

/** @type {(promise: Promise<unknown>, parent?: Promise<unknown>) => void} */
function onInit(promise, parent) {
  const handling = adding ? undefined : handlers.getStore();
  if (handling?.routine === undefined) return;
  const { promises, races } = handling.routine;
  // A handler would call the constructor of a subclass from within itself.
  const isOwn = !handling.inStep && hasBaseClass(promise);
  if (parent !== undefined) promises.awaited(parent);
  races?.onPromise(promise, parent, isOwn, onInit);
  if (isOwn) promises.add(promise, parent);
}

/** @type {(promise: Promise<unknown>, onValue: () => void, onError?: (error: unknown) => void) => void} unseen by the hook */
function listen(promise, onValue, onError = onValue) {
  adding = true;
  try {
    then.call(promise, onValue, onError);
  } finally {
    adding = false;
  }
}

/** The promises of one attempt. */
class PromiseWatch {
  /** @type {WeakMap<object, { waiters: number, rank: number }>} */
  #known = new WeakMap();
  /** @type {Map<Promise<unknown>, unknown>} the errors of the rejected promises that nothing has awaited */
  #ignored = new Map();
  /** @type {Set<Promise<unknown>>} those that have entered or left `#ignored` since the last takeChanges() */
  #changed = new Set();
  /** @type {WeakMap<object, bigint>} of the failed branches that takeChanges() has returned */
  #numbers = new WeakMap();
  #failedCount = 0n;
  #settled = 0;
  #open = false;
  /** @type {((error: unknown) => void) | undefined} */
  #report;

  open() {
    this.#open = true;
    if (watches++ > 0) return;
    try {
      removeHook = promiseHooks.onInit(onInit);
    } catch {
      rejections ??= new Rejections(() => watches > 0);
    }
  }

  /**
   * Passes on the errors that nothing has awaited, also those that come later.
   * @param {(error: unknown) => void} report
   */
  close(report) {
    this.#open = false;
    this.#report = report;
    if (--watches === 0) removeHook?.();
    for (const error of new Set(this.ignored)) report(error);
  }

  /** Without hooks, the runtime says only an iteration of its loop later that a failed branch was awaited. */
  get learnsLate() {
    return rejections !== undefined && this.#ignored.size > 0;
  }

  get ignored() {
    return [...this.#ignored.values()];
  }

  /**
   * The branches that have failed unawaited since the last call, and the earlier ones that something has awaited since.
   * @returns {{ number: bigint, isAwaited: boolean, error: unknown }[]}
   */
  takeChanges() {
    const changes = [];
    for (const promise of this.#changed) {
      const isAwaited = !this.#ignored.has(promise);
      if (!isAwaited) this.#numbers.set(promise, ++this.#failedCount);
      const number = this.#numbers.get(promise);
      if (number !== undefined) changes.push({ number, isAwaited, error: this.#ignored.get(promise) });
      this.#changed.delete(promise);
    }
    return changes;
  }

  /** @type {(promise: Promise<unknown>, parent?: Promise<unknown>) => void} */
  add(promise, parent) {
    if (!this.#open) return;
    const state = { waiters: 0, rank: Number.MAX_SAFE_INTEGER };
    this.#known.set(promise, state);
    const settle = () => {
      state.rank = ++this.#settled;
      // An async function is also the parent of what it awaits. Such a child is no waiter, and settles first.
      const above = parent && this.#known.get(parent);
      if (above) above.waiters--;
    };
    listen(promise, settle, (error) => {
      settle();
      if (state.waiters <= 0) this.unhandled(promise, error);
    });
  }

  /** @type {(promise: Promise<unknown>, error: unknown) => void} */
  unhandled(promise, error) {
    if (this.#report) return this.#report(error);
    this.#ignored.set(promise, error);
    this.#changed.add(promise);
  }

  /** @param {unknown} error with which a command fails */
  expect(error) {
    rejections?.expect(error, this);
  }

  /** @param {Promise<unknown>} promise */
  awaited(promise) {
    const state = this.#known.get(promise);
    if (state) state.waiters++;
    if (this.#ignored.delete(promise)) this.#changed.add(promise);
  }

  /**
   * Sorts the promises that have settled in that order, and before all others.
   * @param {object} promise
   */
  rank(promise) {
    return this.#known.get(promise)?.rank ?? Number.MAX_SAFE_INTEGER;
  }
}

module.exports = { PromiseWatch, listen };
