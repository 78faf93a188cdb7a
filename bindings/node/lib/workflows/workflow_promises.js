// Keeps a workflow's rejected promises from ending the process, and its races from losing signals.
//
// A branch can fail long before the workflow awaits it, and Node.js takes that for an unhandled rejection. So a hook
// gives a handler to each promise that the workflow's own code makes. Those of steps and of other code get none.
'use strict';

const { promiseHooks } = require('node:v8');
const { handlers } = require('../jobs/job_attempt.js');
const { withdrawLosers } = require('./workflow_command.js');
const { Rejections } = require('./workflow_rejections.js');
const { hasBaseClass } = require('../base/realm.js');

const { then } = Promise.prototype;

let watches = 0;
/** @type {Function | undefined} */
let removeHook;
/** @type {Rejections | undefined} in place of the hook */
let rejections;
let adding = false;
let plainRace = Promise.race;

/** Stands in for `Promise.race` during attempts. It differs only for an array with a wait of a workflow. */
const { race } = {
  /** @type {(this: PromiseConstructor, racers: Iterable<unknown>) => Promise<any>} */
  race(racers) {
    const raced = plainRace.call(this, /** @type {unknown[]} */ (racers));
    return Array.isArray(racers) ? withdrawLosers(racers, raced) : raced;
  },
};

/** @type {(promise: Promise<unknown>, parent?: Promise<unknown>) => void} */
function onInit(promise, parent) {
  const handling = adding ? undefined : handlers.getStore();
  if (handling?.routine === undefined) return;
  const { promises } = handling.routine;
  if (parent !== undefined) promises.awaited(parent);
  // A handler would call the constructor of a subclass from within itself.
  if (!handling.inStep && hasBaseClass(promise)) promises.add(promise, parent);
}

/** The promises of one attempt. */
class PromiseWatch {
  /** @type {WeakMap<object, { waiters: number, rank: number }>} */
  #known = new WeakMap();
  /** @type {Map<Promise<unknown>, unknown>} the errors of the rejected promises that nothing has awaited */
  #ignored = new Map();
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
    if (Promise.race !== race) plainRace = Promise.race;
    Reflect.set(Promise, 'race', race);  // which does nothing to frozen built-ins
  }

  /**
   * Passes on the errors that nothing has awaited, also those that come later.
   * @param {(error: unknown) => void} report
   */
  close(report) {
    this.#open = false;
    this.#report = report;
    if (--watches === 0) removeHook?.();
    if (watches === 0 && Promise.race === race) Reflect.set(Promise, 'race', plainRace);
    for (const error of new Set(this.ignored)) report(error);
  }

  get ignored() {
    return [...this.#ignored.values()];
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
    adding = true;
    try {
      then.call(promise, settle, (error) => {
        settle();
        if (state.waiters <= 0) this.unhandled(promise, error);
      });
    } finally {
      adding = false;
    }
  }

  /** @type {(promise: Promise<unknown>, error: unknown) => void} */
  unhandled(promise, error) {
    if (this.#report) this.#report(error);
    else this.#ignored.set(promise, error);
  }

  /** @param {unknown} error with which a command fails */
  expect(error) {
    rejections?.expect(error, this);
  }

  /** @param {Promise<unknown>} promise */
  awaited(promise) {
    const state = this.#known.get(promise);
    if (state) state.waiters++;
    this.#ignored.delete(promise);
  }

  /**
   * Sorts the promises that have settled in that order, and before all others.
   * @param {object} promise
   */
  rank(promise) {
    return this.#known.get(promise)?.rank ?? Number.MAX_SAFE_INTEGER;
  }
}

module.exports = { PromiseWatch };
