// Something that a workflow has asked for, and the promise of its outcome.
'use strict';

const api = require('../generated/api_gen.js');

/** @import * as aspen from '../index.js' */
/** @import { Routine } from './workflow_routine.js' */

const { then } = Promise.prototype;
const { race } = Promise;

/** @type {WeakMap<object, Command>} by their handles */
const commands = new WeakMap();

/** @type {(handle: Handle) => Command} */
const commandOf = (handle) => /** @type {Command} */ (commands.get(handle));

/**
 * `await` calls the `then` of a subclass, and so resumes a command that was withdrawn.
 * @extends {Promise<any>}
 * @implements {aspen.FlowHandle<any>}
 */
class Handle extends Promise {
  static get [Symbol.species]() {
    return Promise;
  }

  /** @type {Promise<any>['then']} */
  then(onValue, onError) {
    const command = commandOf(this);
    command.join();
    const next = super.then(onValue, onError);
    command.routine.races?.onThen(next, command);
    return next;
  }

  get done() {
    return commandOf(this).done;
  }

  result() {
    return this.then();
  }

  cancel() {
    commandOf(this).cancel();
  }
}

class Command {
  done = false;
  /** @type {string | undefined} the name of the one that it waits for */
  signal;
  /** @type {(() => boolean) | undefined} the predicate of a condition */
  holds;
  /** @type {(() => void) | undefined} issues a condition that held when it was made */
  issue;
  /** The engine's name for it, or 0 if it was not issued. */
  number = 0n;
  /** Whether the sender of its signal waits for a reply. */
  isRequest = false;
  wasAwaited = false;
  #withdrawn = false;
  #waiters = 0;
  #change;
  /** @type {(value: unknown) => void} */
  #resolve = () => {};
  /** @type {(error: unknown) => void} */
  #reject = () => {};
  handle = new Handle((resolve, reject) => ([this.#resolve, this.#reject] = [resolve, reject]));

  /**
   * @param {Routine} routine
   * @param {(number: bigint, change: number) => void} change tells the engine
   */
  constructor(routine, change) {
    this.routine = routine;
    this.#change = (/** @type {number} */ what) => change(this.number, what);
    commands.set(this.handle, this);
    then.call(this.handle, undefined, () => {});  // also for one that is made after the attempt
    routine.promises.add(this.handle);
  }

  /** @param {unknown} value */
  succeed(value) {
    this.#close();
    this.#resolve(value);
  }

  /** @param {unknown} error */
  fail(error) {
    this.#close();
    this.routine.promises.expect(error);
    this.#reject(error);
  }

  #close() {
    this.done = true;
    this.routine.remove(this);
  }

  /** Something begins to wait for the outcome. */
  join() {
    this.#waiters++;
    this.wasAwaited = true;
    this.routine.promises.awaited(this.handle);
    if (this.done || !this.#withdrawn) return;
    if (this.routine.state !== 'running') return this.routine.refuse(this);
    this.#withdrawn = false;
    this.routine.add(this);
    this.#change(api.JOBS_CHANGE_RESUME);
  }

  /** A select stops waiting. Another branch may still wait. */
  leave() {
    if (--this.#waiters <= 0) this.withdraw();
  }

  withdraw() {
    if (this.done || this.routine.state !== 'running') return;
    this.#withdrawn = true;
    this.routine.remove(this);
    this.#change(api.JOBS_CHANGE_WITHDRAW);
  }

  cancel() {
    if (this.done || this.routine.state !== 'running') return;
    this.routine.promises.awaited(this.handle);  // its error is no news
    this.#change(api.JOBS_CHANGE_CANCEL);
  }
}

/** @type {(choices: Record<string, any>, routine: Routine) => Promise<any>} */
async function select(choices, routine) {
  const { promises, races } = routine;
  const entries = Object.entries(choices ?? {});
  if (entries.length === 0 || entries.some(([, choice]) => typeof choice?.then !== 'function')) {
    throw new TypeError('select takes handles or promises by name, such as { late: flow.timer(1000) }');
  }
  const joined = entries.flatMap(([, choice]) => commands.get(choice) ?? []);
  entries.sort(([, one], [, other]) => promises.rank(one) - promises.rank(other));
  for (const command of joined) command.join();
  for (const [, choice] of entries) races?.rejoin(choice);
  try {
    const raced = race.call(Promise, entries.map(([name, choice]) => (
      then.call(commands.has(choice) ? choice : Promise.resolve(choice), (value) => ({ name, value })))));
    races?.onCombined(entries.map(([, choice]) => choice), raced, true);
    return await raced;
  } finally {
    // A deep race leaves its waits itself.
    for (const command of joined) if (!races?.isDeep || command.signal === undefined) command.leave();
  }
}

module.exports = { Command, Handle, commands, select };
