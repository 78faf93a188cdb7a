// Keeps a workflow's rejected promises from ending the process, and its races from losing signals.
//
// A branch can fail long before the workflow awaits it, and Node.js takes that for an unhandled rejection. So a hook
// gives a handler to each promise that the workflow's own code makes. Those of steps and of other code get none.
'use strict';

const { promiseHooks } = require('node:v8');
const { handlers } = require('../jobs/job_attempt.js');
const { combine, withdrawLosers } = require('./workflow_command.js');
const { followChain, followPromise, onJob, rejoin } = require('./workflow_interest.js');
const { enterJob, onResolved } = require('./workflow_paths.js');
const { Rejections } = require('./workflow_rejections.js');
const { hasBaseClass } = require('../base/realm.js');

const { then } = Promise.prototype;

let watches = 0;
/** @type {Function | undefined} */
let removeHook;
/** @type {Rejections | undefined} in place of the hook */
let rejections;
let adding = false;
/** @typedef {(this: PromiseConstructor, racers: Iterable<unknown>) => Promise<any>} Racing */
/** @type {Record<string, Racing>} */
const plain = { race: Promise.race, any: Promise.any, all: Promise.all, allSettled: Promise.allSettled };
const atLoad = { ...plain };

/**
 * The stand-ins of two loads of the package may have replaced each other, and must not call each other for ever.
 * @type {(name: string, self: PromiseConstructor, given: Iterable<unknown>) => Promise<any>}
 */
function callPlain(name, self, given) {
  const replaced = plain[name];
  plain[name] = atLoad[name];
  try {
    return replaced.call(self, given);
  } finally {
    plain[name] = replaced;
  }
}

function currentRoutine() {
  const handling = handlers.getStore();
  return handling?.inStep ? undefined : handling?.routine;
}

/** @type {(racers: any) => racers is Iterable<unknown>} */
const isIterable = (racers) => typeof racers?.[Symbol.iterator] === 'function';

/** @type {(name: string) => Racing} replaces a built-in one during attempts, and differs only for a workflow's promises */
const standInFor = (name) => function standIn(given) {
  const routine = currentRoutine();
  if (!routine?.races.isDeep || !isIterable(given)) {
    const result = callPlain(name, this, given);
    return name === 'race' && Array.isArray(given) ? withdrawLosers(routine, given, result) : result;
  }
  /** @type {unknown[]} */
  const members = [];
  const combined = callPlain(name, this, noting(given, members));
  combine(routine, members, combined, name === 'race' || name === 'any');
  return combined;
};

const standIns = Object.fromEntries(Object.keys(plain).map((name) => [name, standInFor(name)]));

/** @type {(given: Iterable<unknown>, seen: unknown[]) => Iterable<unknown>} lazy, so that an iterator's error still rejects */
function* noting(given, seen) {
  for (const one of given) {
    seen.push(one);
    rejoin(one);
    yield one;
  }
}

/** @type {(promise: Promise<unknown>, parent?: Promise<unknown>) => void} */
function onInit(promise, parent) {
  const handling = adding ? undefined : handlers.getStore();
  if (handling?.routine === undefined) return;
  const { promises, races } = handling.routine;
  // A handler would call the constructor of a subclass from within itself.
  const isOwn = !handling.inStep && hasBaseClass(promise);
  if (parent !== undefined) promises.awaited(parent);
  if (isOwn && races.isDeep) followPromise(promise, parent, listen);
  else if (parent !== undefined) followChain(promise, parent);
  if (isOwn && races.isDeep) races.paths.add(promise, parent, onInit);
  if (isOwn) promises.add(promise, parent);
}

/** @param {Promise<unknown>} promise */
function onBefore(promise) {
  onJob(promise);
  enterJob(promise);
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
  #settled = 0;
  #open = false;
  /** @type {((error: unknown) => void) | undefined} */
  #report;

  open() {
    this.#open = true;
    if (watches++ > 0) return;
    try {
      removeHook = promiseHooks.createHook({ init: onInit, before: onBefore, settled: onResolved });
    } catch {
      rejections ??= new Rejections(() => watches > 0);
    }
    for (const [name, standIn] of Object.entries(standIns)) {
      if (Reflect.get(Promise, name) !== standIn) plain[name] = Reflect.get(Promise, name);
      Reflect.set(Promise, name, standIn);  // which does nothing to frozen built-ins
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
    for (const [name, standIn] of Object.entries(standIns)) {
      if (watches === 0 && Reflect.get(Promise, name) === standIn) Reflect.set(Promise, name, plain[name]);
    }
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
    listen(promise, settle, (error) => {
      settle();
      if (state.waiters <= 0) this.unhandled(promise, error);
    });
  }

  /** @type {(racers: Promise<unknown>[]) => Promise<any>} without the stand-in */
  race(racers) {
    return plain.race.call(Promise, racers);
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

module.exports = { PromiseWatch, listen };
