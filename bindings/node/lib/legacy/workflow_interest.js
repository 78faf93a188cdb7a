// Follows which of a workflow's promises wait for which, so that the loss of a race reaches the waits behind a racer.
//
// The promise hook shows each `then`. It shows which function awaits a promise only if that promise has a subclass.
// So handles have one, and so do the results of `Promise.all` and the like while they are pending.
'use strict';

/** @import { Command } from '../workflows/workflow_command.js' */
/** @typedef {(promise: Promise<unknown>, listener: () => void) => void} Listen without counting as a waiter */
/** @typedef {Interest | Command} Source */

/** @type {WeakMap<object, Interest>} by promise */
const interests = new WeakMap();
/** @type {WeakMap<object, Interest>} of an async function, by the promises that it may have made for an `await` */
const awaiters = new WeakMap();
/** @type {Promise<unknown> | undefined} the one whose job runs */
let resolving;

/** @type {(source: Source) => boolean} steps, timers and children go on after a loss */
const mayWait = (source) => source instanceof Interest || source.signal !== undefined;

/** Counts what waits for a promise. When nothing does any more, the promise no longer waits for its own sources. */
class Interest {
  /** Whether a lost race was the last to wait for it. */
  isLeft = false;
  /** Whether it has no parent, like the promise of an async function. */
  isFunction = false;
  done = false;
  /** The first job of a `then` runs its callback. A second one adopts the promise that the callback returned. */
  jobs = 0;
  #waiters = 0;
  #hasLost = false;
  #sources;

  /**
   * @param {Source[]} sources which it has joined
   * @param {Command} [wait] from which a chain of `then` leads to it
   */
  constructor(sources, wait) {
    this.#sources = sources;
    this.wait = wait;
  }

  /** @returns {boolean} whether it waits for something that cannot be followed */
  get isOpaque() {
    const open = this.#sources.filter(({ done }) => !done);
    return open.length === 0 || open.some((source) => source instanceof Interest && source.isOpaque);
  }

  join() {
    this.#waiters++;
    if (this.isLeft) for (const source of this.#sources.filter(mayWait)) source.join();
    this.isLeft = false;
  }

  leave() {
    this.#hasLost = true;
    this.forget();
  }

  /** Takes back a join() that was for no waiter. */
  forget() {
    if (--this.#waiters > 0 || this.isLeft || this.done || !this.#hasLost) return;
    this.isLeft = true;
    this.leaveSources();
  }

  leaveSources() {
    for (const source of this.#sources.filter(mayWait)) source.leave();
  }

  /** @param {Source} source for which it now waits */
  follow(source) {
    this.#sources = [source];
    if (this.isLeft) this.leaveSources();
  }

  settle() {
    this.done = true;
    this.#sources = [];
  }
}

/** @param {Promise<unknown>} promise */
function onJob(promise) {
  resolving = promise;
  const interest = interests.get(promise);
  if (interest) interest.jobs++;
}

/** @type {(promise: Promise<unknown>) => Interest | undefined} the function, if `promise` was made for its `await` */
function takeAwaiter(promise) {
  const owner = awaiters.get(promise);
  awaiters.delete(promise);
  if (!owner || owner.done) return undefined;
  owner.forget();
  return owner;
}

/** @param {Source} source whose `then` is called, perhaps to resolve the promise whose job runs */
function followAwait(source) {
  const promise = resolving;
  resolving = undefined;
  if (!promise) return;
  const owner = takeAwaiter(promise) ?? interests.get(promise);
  if (owner && !owner.done && (owner.isFunction || owner.jobs > 1)) owner.follow(source);
}

/** @type {(promise: Promise<unknown>, command: Command) => void} for the result of a handle's `then` */
function followCommand(promise, command) {
  const interest = interests.get(promise) ?? new Interest([]);
  interest.follow(command);
  if (command.signal !== undefined) interest.wait = command;
  if (interest.wait) interests.set(promise, interest);
}

/** @type {(promise: Promise<unknown>, parent: Promise<unknown>) => void} only along a chain of `then` from a wait */
function followChain(promise, parent) {
  const source = interests.get(parent);
  source?.join();
  if (source?.wait) interests.set(promise, new Interest([source], source.wait));
}

/** @type {(promise: Promise<unknown>, parent: Promise<unknown> | undefined, onSettled: Listen) => Interest} */
function followPromise(promise, parent, onSettled) {
  const source = parent && interests.get(parent);
  const interest = new Interest(source ? [source] : [], source?.wait);
  interest.isFunction = parent === undefined;
  interests.set(promise, interest);
  source?.join();
  if (source?.isFunction) awaiters.set(promise, source);
  onSettled(promise, () => {
    takeAwaiter(promise);
    interest.settle();
  });
  return interest;
}

/** @type {WeakMap<object, Listen>} */
const exposed = new WeakMap();
/** @type {WeakSet<object>} the losers that stay exposed after they settle */
const lasting = new WeakSet();

/** @extends {Promise<any>} */
class Exposed extends Promise {
  static get [Symbol.species]() {
    return Promise;
  }

  /** @type {Promise<any>['then']} */
  then(onValue, onError) {
    const next = super.then(onValue, onError);
    const [interest, onSettled] = [interests.get(this), exposed.get(this)];
    if (!interest || !onSettled) return next;
    if (!interests.has(next)) followPromise(next, this, onSettled);  // without the hook
    followAwait(interest);
    return expose(next, onSettled);
  }
}

/**
 * Makes an `await` of it call its `then`: until it settles, or also after that if it `hasLost`.
 * @type {<T>(promise: Promise<T>, onSettled: Listen, hasLost?: boolean) => Promise<T>}
 */
function expose(promise, onSettled, hasLost = false) {
  if (hasLost) lasting.add(promise);
  if (Object.getPrototypeOf(promise) !== Promise.prototype) return promise;
  exposed.set(promise, onSettled);
  // A subclass takes longer to adopt, and would lose a race against a promise that has settled later.
  onSettled(promise, () => lasting.has(promise) || Reflect.setPrototypeOf(promise, Promise.prototype));
  return Object.setPrototypeOf(promise, Exposed.prototype);
}

/** @param {unknown} member of a new race or combination, which keeps its place if it has settled */
function rejoin(member) {
  const interest = interests.get(Object(member));
  if (!interest?.done || !lasting.delete(Object(member))) return;
  Reflect.setPrototypeOf(Object(member), Promise.prototype);
  interest.join();
}

module.exports = { Interest, expose, followAwait, followChain, followCommand, followPromise, interests, mayWait, onJob, rejoin };
