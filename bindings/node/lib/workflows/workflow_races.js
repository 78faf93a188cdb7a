// Keeps a wait that has lost a race from taking a signal that nothing will see.
//
// A wait behind `then`, `catch` or `finally` is known, and can be withdrawn. So is one that a racing async function
// awaits itself. Of one in a nested function or a hand-made promise, only the signs of a loss can be seen, and the run
// pauses at them.
'use strict';

/** @import { Command } from './workflow_command.js' */
/** @typedef {(promise: Promise<unknown>, listener: () => void) => void} Listen without counting as a waiter */

/** @type {WeakMap<object, Interest>} by promise */
const interests = new WeakMap();
/** @type {WeakMap<object, Interest>} of an async function, by the promises that it may have made for an `await` */
const awaiters = new WeakMap();

/** Counts what waits for a promise. When nothing does any more, the promise no longer waits for its own source. */
class Interest {
  /** Whether a lost race was the last to wait for it. */
  isLeft = false;
  /** Of an async function: whether it runs. */
  isPending = false;
  #waiters = 0;
  #hasLost = false;
  #source;

  /**
   * @param {Interest | Command | undefined} source none for the promise of an async function
   * @param {Command | undefined} wait
   */
  constructor(source, wait) {
    this.#source = source;
    this.wait = wait;
  }

  join() {
    this.#waiters++;
    if (this.isLeft) this.#source?.join();
    this.isLeft = false;
  }

  leave() {
    this.#hasLost = true;
    this.forget();
  }

  /** Takes back a join() that was for no waiter. */
  forget() {
    if (--this.#waiters > 0 || this.isLeft || !this.#hasLost) return;
    this.isLeft = true;
    this.#source?.leave();
  }

  /** @param {Command | undefined} wait for which the async function now waits */
  follow(wait) {
    this.#source = wait;
    if (this.isLeft) wait?.leave();
  }
}

/** @type {(promise: Promise<unknown>, onSettled: Listen) => void} for one without a parent, such as an async function's */
function followFunction(promise, onSettled) {
  const interest = new Interest(undefined, undefined);
  interest.isPending = true;
  interests.set(promise, interest);
  onSettled(promise, () => (interest.isPending = false));
}

/** @type {(promise: Promise<unknown>, command: Command) => void} when `promise` is resolved with the command's */
function followAwait(promise, command) {
  const owner = awaiters.get(promise) ?? interests.get(promise);
  if (!owner?.isPending) return;
  if (awaiters.has(promise)) owner.forget();
  owner.follow(command.signal === undefined ? undefined : command);
}

/** @type {(promise: Promise<unknown>, wait: Command) => void} for the result of a wait's own `then` */
function followWait(promise, wait) {
  interests.set(promise, new Interest(wait, wait));
}

/** @type {(promise: Promise<unknown>, parent: Promise<unknown>) => void} for a promise that waits for `parent` */
function followPromise(promise, parent) {
  const source = interests.get(parent);
  source?.join();
  if (source?.wait) interests.set(promise, new Interest(source, source.wait));
  else if (source?.isPending) awaiters.set(promise, source);
}

/** The races of one function or compensation. */
class Races {
  /** @type {Interest[]} lost, and not left yet */
  #losers = [];
  /** @type {Set<Interest>} the unsettled promises of async functions that have lost */
  #orphans = new Set();
  /** @type {Map<string, Interest>} by the name of a signal that has ended one */
  #takers = new Map();
  /** @type {Map<Command, string>} the waits of this turn, with their places */
  #fresh = new Map();
  /** @type {string | undefined} of the signal that began this turn */
  #signal;
  #onSettled;

  /**
   * @param {boolean} isDeep whether no loser may take a signal
   * @param {Listen} onSettled
   */
  constructor(isDeep, onSettled) {
    this.isDeep = isDeep;
    this.#onSettled = onSettled;
  }

  /**
   * Requires: `raced` waits for the racers.
   * @type {(racers: Promise<unknown>[], bare: Command[], raced: Promise<unknown>) => void} `bare` has the flow's own
   */
  add(racers, bare, raced) {
    const own = racers.flatMap((racer) => {
      const known = interests.get(racer);
      return known?.wait || !this.isDeep ? known ?? [] : this.#followOrphan(racer);
    });
    const waits = [...bare, ...own.flatMap(({ wait }) => wait ?? [])];
    // Sooner would break a callback that sets a flag, and a loser that is kept for later.
    this.#losers = this.#losers.filter((loser) => {
      const isOver = loser.wait?.done || waits.some((wait) => wait.signal === loser.wait?.signal);
      if (isOver) loser.leave();
      return !isOver;
    });
    if (own.length === 0) return;
    this.#onSettled(raced, () => (this.isDeep ? own.forEach((one) => one.leave()) : this.#losers.push(...own)));
  }

  /** @param {Promise<unknown>} racer */
  #followOrphan(racer) {
    const interest = interests.get(racer) ?? new Interest(undefined, undefined);
    if (!interests.has(racer)) interest.join();
    interests.set(racer, interest);
    if (this.#orphans.has(interest)) return interest;
    this.#orphans.add(interest);
    this.#onSettled(racer, () => {
      this.#orphans.delete(interest);
      if (interest.isLeft && this.#signal !== undefined) this.#takers.set(this.#signal, interest);
    });
    return interest;
  }

  /** @type {(wait: Command, place: string) => void} */
  onWait(wait, place) {
    if (this.isDeep) this.#fresh.set(wait, place);
  }

  /** @param {string | undefined} signal the name of the one that it delivers */
  onTurn(signal) {
    this.#signal = signal;
  }

  /**
   * Why the run has to pause, now that the function is blocked.
   * @type {(open: Set<Command>) => string | undefined}
   */
  problem(open) {
    this.#signal = undefined;
    if (this.#fresh.size === 0) return undefined;
    const fresh = this.#fresh;
    this.#fresh = new Map();
    const hasOrphan = [...this.#orphans].some((orphan) => orphan.isLeft);
    const older = [...open].filter((one) => !fresh.has(one) && (hasOrphan || one.isHandMade));
    for (const [{ signal = '' }, place] of fresh) {
      if (!this.#takers.get(signal)?.isLeft && !older.some((one) => one.signal === signal)) continue;
      return `the wait for the signal ${signal} at ${place} follows one inside a function or a promise that has lost a race, `
        + 'and that takes a signal unseen; race the waits themselves, or use flow.select';
    }
    return undefined;
  }
}

module.exports = { Races, followAwait, followFunction, followPromise, followWait };
