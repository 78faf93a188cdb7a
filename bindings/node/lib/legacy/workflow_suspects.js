// Finds the waits that may have lost a race, where `Paths` sees nothing: under Bun, and if Error is frozen.
//
// Any command that was open when an opaque promise lost may belong to it, and so may those that its outcome leads to.
'use strict';

/** @import { Command } from '../workflows/workflow_command.js' */
/** @import { Interest } from './workflow_interest.js' */

/** @type {(losers: Interest[] | undefined) => Interest[]} without those that were awaited again */
const stillLost = (losers = []) => losers.filter(({ isLeft }) => isLeft);

class SuspectWaits {
  /** @type {WeakMap<Command, Interest[]>} the losers to which each may belong */
  #losers = new WeakMap();
  /** @type {Interest[]} those of the command that began this turn */
  #current = [];
  /** @type {Map<string | undefined, Interest[]>} by the name of a signal that they may have taken */
  #takers = new Map();

  /** @param {Command} command */
  add(command) {
    this.#blame(command, this.#current);
  }

  /** @type {(losers: Interest[], open: Set<Command>) => void} */
  onLoss(losers, open) {
    for (const command of open) this.#blame(command, losers);
  }

  /** @type {(command: Command, hasValue: boolean) => void} */
  onTurn(command, hasValue) {
    this.#current = this.#ownersOf(command);
    if (!hasValue || command.signal === undefined) return;
    this.#takers.set(command.signal, [...new Set([...stillLost(this.#takers.get(command.signal)), ...this.#current])]);
  }

  /** @param {Command} wait */
  followsLoser(wait) {
    const own = this.#ownersOf(wait);
    return stillLost(this.#takers.get(wait.signal)).some((loser) => !own.includes(loser));
  }

  /** @param {Command} command */
  #ownersOf(command) {
    return stillLost(this.#losers.get(command)).filter(({ done }) => !done);
  }

  /** @type {(command: Command, losers: Interest[]) => void} */
  #blame(command, losers) {
    if (losers.length > 0) this.#losers.set(command, [...new Set([...this.#ownersOf(command), ...losers])]);
  }
}

module.exports = { SuspectWaits };
