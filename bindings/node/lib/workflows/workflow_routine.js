// One call of a workflow's function or of a compensation, and how it is stopped.
//
// A routine is *dropped* by never settling its promises again, so none of its branches can tell. It is *unwound* by
// rejecting them with Suspended, which runs its `finally` blocks.
'use strict';

const { setImmediate } = require('node:timers');  // not the global one, which a program's tests may replace

/** @import { Command } from './workflow_command.js' */
/** @import { PromiseWatch } from './workflow_promises.js' */
/** @typedef {{ failed: boolean, value: unknown }} Outcome */
/** @typedef {'always' | 'alone' | 'never'} Unwinds with 'alone', only if at most one command is open */

// A loop that catches Suspended would never end.
const REFUSALS_MAX = 100;

/** Ends the attempt of a workflow that waits, is paused, was cancelled, or has replayed its steps to compensate them. */
class Suspended extends Error {
  name = 'Suspended';

  constructor() {
    super('the workflow stops here; do not catch this');
  }
}

class Routine {
  /** @type {'running' | 'ended' | 'unwound' | 'dropped'} */
  state = 'running';
  /** @type {Outcome | undefined} of one that ended by itself */
  outcome;
  /** @type {Set<Command>} those that have no outcome and are not withdrawn */
  open = new Set();
  /** @type {Set<Command>} the open conditions, oldest first */
  conditions = new Set();
  /** Whether it has called `closeSignals`. */
  isClosed = false;
  /** @type {import('./workflow_handlers.js').SignalHandlers | undefined} from the first `flow.on` */
  handlers;
  /** @type {import('../legacy/workflow_inference.js').InferredRaces | undefined} only with `races: 'inferred'` */
  races;
  #unwinds;
  #refusals = 0;
  #finish = () => {};
  #finished = new Promise((resolve) => (this.#finish = () => resolve(undefined)));

  /**
   * @param {PromiseWatch} promises
   * @param {Unwinds} unwinds when its program may count on Suspended
   */
  constructor(promises, unwinds) {
    this.promises = promises;
    this.#unwinds = unwinds;
  }

  /** @param {Command} command */
  add(command) {
    this.open.add(command);
    if (command.holds) this.conditions.add(command);
  }

  /** @param {Command} command */
  remove(command) {
    this.open.delete(command);
    this.conditions.delete(command);
  }

  /**
   * The oldest condition whose predicate holds or throws. Requires: all branches are blocked.
   * @returns {[Command, Outcome] | undefined}
   */
  metCondition() {
    if (this.state !== 'running') return undefined;
    for (const command of this.conditions) {
      try {
        if (command.holds?.()) return [command, { failed: false, value: true }];
      } catch (error) {
        return [command, { failed: true, value: error }];
      }
    }
    return undefined;
  }

  /** @param {Outcome} outcome */
  end(outcome) {
    this.#finish();
    if (this.state !== 'running') return;
    this.state = 'ended';
    this.outcome = outcome;
  }

  /** Unwinds it, and waits for that, unless it has to be dropped. */
  async stop() {
    if (this.#unwinds === 'never' || (this.#unwinds === 'alone' && this.open.size > 1)) {
      if (this.state === 'running') this.state = 'dropped';
      return;
    }
    this.state = 'unwound';
    for (const command of this.open) command.fail(new Suspended());
    if (this.outcome) return;
    await new Promise((resolve) => setImmediate(resolve));
    // A rejection that nothing awaits does not reach the function.
    if (!this.promises.ignored.some((error) => error instanceof Suspended)) await this.#finished;
  }

  /**
   * Answers a command that comes when the routine no longer runs.
   * @param {Command} command
   */
  refuse(command) {
    if (this.#unwinds === 'never' || this.state === 'dropped') return;
    if (++this.#refusals > REFUSALS_MAX) this.#finish();
    else command.fail(new Suspended());
  }
}

module.exports = { Routine, Suspended };
