// Keeps a wait that has lost a race from taking a signal that nothing will see.
//
// A wait behind `then`, `catch`, `finally`, `Promise.all` and the like is known, and can be withdrawn. So is one that a
// racing async function awaits itself. Any other loser stays open, and the run pauses at the next wait of its name. `Paths`
// finds those, or else `SuspectWaits`. No path leads to a promise that is resolved from outside its executor, so a loser is
// also suspected if it settles in a signal's turn, or is pending while two waits share a name.
'use strict';

const { SuspectWaits } = require('./workflow_suspects.js');
const { Interest, expose, followPromise, interests, mayWait } = require('./workflow_interest.js');
const { Paths } = require('./workflow_paths.js');

/** @import { Rules } from '../base/defaults.js' */
/** @import { Command } from '../workflows/workflow_command.js' */
/** @import { Listen } from './workflow_interest.js' */

/** The races of one function or compensation. */
class Races {
  /** @type {Interest[]} lost, and not left yet */
  #losers = [];
  /** @type {Set<Interest>} the unsettled promises in races and other combinations */
  #members = new Set();
  /** @type {Set<Interest>} the losers that may be behind this turn's signal */
  #suspects = new Set();
  /** @type {Map<string, Interest>} by the name of a signal that one has taken */
  #takers = new Map();
  /** @type {Map<Command, string>} the waits of this turn, with their places */
  #fresh = new Map();
  /** @type {string | undefined} of the signal that began this turn */
  #signal;
  #suspectWaits = new SuspectWaits();
  #rules;
  #open;
  #onSettled;

  /**
   * @param {Rules} rules
   * @param {Set<Command>} open the routine's
   * @param {Listen} onSettled
   */
  constructor(rules, open, onSettled) {
    this.#rules = rules;
    this.#open = open;
    /** Whether no loser may take a signal. */
    this.isDeep = rules.get('replayChecks') === 'deep';
    this.paths = new Paths(onSettled);
    this.#onSettled = onSettled;
  }

  /**
   * Adds a race unless `isDeep`. Requires: `raced` waits for the racers.
   * @type {(racers: Promise<unknown>[], bare: Command[], raced: Promise<unknown>) => void} `bare` has the flow's own
   */
  add(racers, bare, raced) {
    if (this.#rules.get('lostWaits') === 'open') return;
    const own = racers.flatMap((racer) => interests.get(racer) ?? []);
    const waits = [...bare, ...own.flatMap(({ wait }) => wait ?? [])];
    // Sooner would break a callback that sets a flag, and a loser that is kept for later.
    this.#losers = this.#losers.filter((loser) => {
      const isOver = loser.wait?.done || waits.some((wait) => wait.signal === loser.wait?.signal);
      if (isOver && loser.wait && !loser.wait.done && !waits.includes(loser.wait)) {
        this.#rules.conflict('lostWaits', 'a wait behind `then` that has lost a race takes no signal, but in release 0.3 it did', '0.3');
      }
      if (isOver) loser.leave();
      return !isOver;
    });
    if (own.length > 0) this.#onSettled(raced, () => this.#losers.push(...own));
  }

  /**
   * Adds a race, an `all` or an `allSettled` if `isDeep`. Requires: `combined` waits for the promises and the commands.
   * @type {(promises: Promise<unknown>[], commands: Command[], combined: Promise<unknown>, isRace: boolean) => void}
   */
  combine(promises, commands, combined, isRace) {
    const members = promises.map((promise) => interests.get(promise) ?? this.#followUnseen(promise));
    const sources = [...commands, ...members];
    const whole = new Interest(sources);
    interests.set(combined, whole);
    members.forEach((member, index) => this.#watch(promises[index], member));
    this.paths.onCombined(combined, isRace);
    this.#onSettled(combined, () => {
      if (isRace && !whole.isLeft) whole.leaveSources();
      whole.settle();
      if (isRace && this.paths.isBlind) this.#onUnseenLoss(promises, members);
    });
    if (sources.some((source) => !source.done && mayWait(source))) this.expose(combined);
  }

  /** @type {<T>(promise: Promise<T>) => Promise<T>} lets the loss of a function that awaits it reach its waits */
  expose(promise) {
    return this.isDeep ? expose(promise, this.#onSettled) : promise;
  }

  /** @type {(promises: Promise<unknown>[], members: Interest[]) => void} */
  #onUnseenLoss(promises, members) {
    const losers = members.filter(({ isLeft, isOpaque, done }) => isLeft && isOpaque && !done);
    this.#suspectWaits.onLoss(losers, this.#open);
    for (const loser of losers) expose(promises[members.indexOf(loser)], this.#onSettled, true);
  }

  /** @param {Promise<unknown>} promise a member that the hook has not seen */
  #followUnseen(promise) {
    const interest = followPromise(promise, undefined, this.#onSettled);
    interest.join();
    return interest;
  }

  /** @type {(promise: Promise<unknown>, member: Interest) => void} */
  #watch(promise, member) {
    if (this.#members.has(member)) return;
    this.#members.add(member);
    this.#onSettled(promise, () => {
      this.#members.delete(member);
      if (this.#suspects.has(member) && this.#signal !== undefined) this.#takers.set(this.#signal, member);
    });
  }

  get #left() {
    return [...this.#members].filter(({ isLeft }) => isLeft);
  }

  /** The waits whose callbacks have lost a race, and have not run. */
  get silenced() {
    return this.#left.flatMap(({ wait }) => (wait && !wait.done ? wait : []));
  }

  /** @type {(command: Command, place: string) => void} */
  onCommand(command, place) {
    this.#suspectWaits.add(command);
    if (!this.isDeep || command.signal === undefined) return;
    this.#fresh.set(command, place);
    this.paths.addWait(command);
  }

  /** @type {(command: Command, hasValue: boolean) => void} for the one whose outcome it delivers */
  onTurn(command, hasValue) {
    this.paths.onTurn(hasValue ? command : undefined);
    this.#suspectWaits.onTurn(command, hasValue);
    this.#signal = hasValue ? command.signal : undefined;
    if (this.#signal === undefined) return;
    this.#suspects = new Set(this.#left.filter(({ isOpaque }) => isOpaque));
  }

  /**
   * Why the run has to pause, now that the function is blocked.
   * @type {() => string | undefined}
   */
  problem() {
    this.#signal = undefined;
    if (this.#fresh.size === 0) return undefined;
    const fresh = this.#fresh;
    this.#fresh = new Map();
    const hasOrphan = this.#left.some((loser) => loser.isFunction || loser.isOpaque);
    const older = [...this.#open].filter((one) => !fresh.has(one));
    for (const [wait, place] of fresh) {
      const { signal = '' } = wait;
      const rivals = older.filter((one) => one.signal === signal);
      const isSuspect = this.#takers.get(signal)?.isLeft || (hasOrphan && rivals.length > 0);
      if (!isSuspect && !this.paths.followsLoser(wait, rivals) && !this.#suspectWaits.followsLoser(wait)) continue;
      return `the wait for the signal ${signal} at ${place} follows one inside a function or a promise that has lost a race, `
        + 'and that takes a signal unseen; race the waits themselves, or use flow.select';
    }
    return undefined;
  }
}

module.exports = { Races };
