// Something that a workflow has asked for, and the promise of its outcome.
'use strict';

const api = require('../generated/api_gen.js');
const { isPromise } = require('../base/realm.js');
const { followAwait, followCommand, rejoin } = require('./workflow_interest.js');

/** @import * as aspen from '../index.js' */
/** @import { Routine } from './workflow_routine.js' */

const { then } = Promise.prototype;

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
    if (command.routine.races.isDeep) followAwait(command);
    followCommand(next, command);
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
   * @param {(change: number) => void} change tells the engine
   */
  constructor(routine, change) {
    this.routine = routine;
    this.#change = change;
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
    this.routine.open.delete(this);
  }

  /** Something begins to wait for the outcome. */
  join() {
    this.#waiters++;
    this.wasAwaited = true;
    this.routine.promises.awaited(this.handle);
    if (this.done || !this.#withdrawn) return;
    if (this.routine.state !== 'running') return this.routine.refuse(this);
    this.#withdrawn = false;
    this.routine.open.add(this);
    this.#change(api.JOBS_CHANGE_RESUME);
  }

  /** A select stops waiting. Another branch may still wait. */
  leave() {
    if (--this.#waiters > 0 || this.done || this.routine.state !== 'running') return;
    this.#withdrawn = true;
    this.routine.open.delete(this);
    this.#change(api.JOBS_CHANGE_WITHDRAW);
  }

  cancel() {
    if (this.done || this.routine.state !== 'running') return;
    this.routine.promises.awaited(this.handle);  // its error is no news
    this.#change(api.JOBS_CHANGE_CANCEL);
  }
}

/** @type {(racers: unknown[]) => Command[]} */
const commandsIn = (racers) => racers.flatMap((racer) => commands.get(Object(racer)) ?? []);

/** @type {(racers: unknown[]) => Command[]} */
const bareWaits = (racers) => commandsIn(racers).filter(({ signal }) => signal !== undefined);

/** @type {(routine: Routine, members: unknown[], combined: Promise<unknown>, isRace: boolean) => void} */
function combine({ races }, members, combined, isRace) {
  const wrapped = /** @type {Promise<unknown>[]} */ (members.filter((one) => isPromise(one) && !commands.has(one)));
  if (races.isDeep) races.combine(wrapped, commandsIn(members), combined, isRace);
  else races.add(wrapped, bareWaits(members), combined);
}

/** @type {(choices: Record<string, any>, routine: Routine) => Promise<any>} */
async function select(choices, routine) {
  const { promises } = routine;
  const entries = Object.entries(choices ?? {});
  if (entries.length === 0 || entries.some(([, choice]) => typeof choice?.then !== 'function')) {
    throw new TypeError('select takes handles or promises by name, such as { late: flow.timer(1000) }');
  }
  const joined = entries.flatMap(([, choice]) => commands.get(choice) ?? []);
  entries.sort(([, one], [, other]) => promises.rank(one) - promises.rank(other));
  for (const command of joined) command.join();
  for (const [, choice] of entries) rejoin(choice);
  try {
    const raced = promises.race(entries.map(([name, choice]) => (
      then.call(commands.has(choice) ? choice : Promise.resolve(choice), (value) => ({ name, value })))));
    combine(routine, entries.map(([, choice]) => choice), raced, true);
    return await raced;
  } finally {
    // A deep race leaves its waits itself.
    for (const command of joined) if (!routine.races.isDeep || command.signal === undefined) command.leave();
  }
}

/**
 * Withdraws the waits for signals that lose a `Promise.race`, which would take the next ones unseen.
 * @type {(routine: Routine | undefined, racers: unknown[], raced: Promise<unknown>) => Promise<unknown>}
 */
function withdrawLosers(routine, racers, raced) {
  if (routine) combine(routine, racers, raced, true);
  const waits = bareWaits(racers);
  return waits.length === 0 ? raced : raced.finally(() => waits.forEach((command) => command.leave()));
}

module.exports = { Command, Handle, combine, select, withdrawLosers };
