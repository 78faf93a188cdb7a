// What a workflow's run infers with `races: 'inferred'`: which waits have lost a race, and where each command was issued.
// During such an attempt, stand-ins replace `Promise.race`, `any`, `all` and `allSettled`.
'use strict';

const { promiseHooks } = require('node:v8');
const { isPromise } = require('../base/realm.js');
const { jobsHistory } = require('../generated/named_gen.js');
const { handlers } = require('../jobs/job_attempt.js');
const { commands } = require('../workflows/workflow_command.js');
const { listen } = require('../workflows/workflow_promises.js');
const { callerOf } = require('./caller.js');
const { followAwait, followChain, followCommand, followPromise, onJob, rejoin } = require('./workflow_interest.js');
const { enterJob, onResolved } = require('./workflow_paths.js');
const { Races } = require('./workflow_races.js');

/** @import { Rules } from '../base/defaults.js' */
/** @import { Handling } from '../jobs/job_attempt.js' */
/** @import { Command } from '../workflows/workflow_command.js' */
/** @import { Issued } from '../workflows/workflow_run.js' */

const FINALLY = /\}\s*finally\s*\{|\.finally\(/;
const HISTORY_TIMEOUT_MS = 5000;

let attempts = 0;
/** @type {Function | undefined} */
let removeHook;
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

function currentRaces() {
  const handling = handlers.getStore();
  return handling?.inStep ? undefined : handling?.routine?.races;
}

/** @type {(racers: any) => racers is Iterable<unknown>} */
const isIterable = (racers) => typeof racers?.[Symbol.iterator] === 'function';

/** @type {(name: string) => Racing} replaces a built-in one during attempts, and differs only for a workflow's promises */
const standInFor = (name) => function standIn(given) {
  const races = currentRaces();
  if (!races?.isDeep || !isIterable(given)) {
    const result = callPlain(name, this, given);
    return name === 'race' && Array.isArray(given) ? withdrawLosers(races, given, result) : result;
  }
  /** @type {unknown[]} */
  const members = [];
  const combined = callPlain(name, this, noting(given, members));
  races.onCombined(members, combined, name === 'race' || name === 'any');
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

/** @type {(racers: unknown[]) => Command[]} */
const commandsIn = (racers) => racers.flatMap((racer) => commands.get(Object(racer)) ?? []);

/** @type {(racers: unknown[]) => Command[]} */
const bareWaits = (racers) => commandsIn(racers).filter(({ signal, routine }) => signal !== undefined && routine.races);

/**
 * Withdraws the waits for signals that lose a `Promise.race`, which would take the next ones unseen.
 * @type {(races: InferredRaces | undefined, racers: unknown[], raced: Promise<unknown>) => Promise<unknown>}
 */
function withdrawLosers(races, racers, raced) {
  races?.onCombined(racers, raced, true);
  const waits = bareWaits(racers);
  return waits.length === 0 ? raced : raced.finally(() => waits.forEach((command) => command.leave()));
}

/** @param {Promise<unknown>} promise */
function onBefore(promise) {
  onJob(promise);
  enterJob(promise);
}

function beginAttempt() {
  if (attempts++ > 0) return;
  try {
    removeHook = promiseHooks.createHook({ before: onBefore, settled: onResolved });
  } catch {
    // Bun has no promise hooks.
  }
  for (const [name, standIn] of Object.entries(standIns)) {
    if (Reflect.get(Promise, name) !== standIn) plain[name] = Reflect.get(Promise, name);
    Reflect.set(Promise, name, standIn);  // which does nothing to frozen built-ins
  }
}

function endAttempt() {
  if (--attempts > 0) return;
  removeHook?.();
  for (const [name, standIn] of Object.entries(standIns)) {
    if (Reflect.get(Promise, name) === standIn) Reflect.set(Promise, name, plain[name]);
  }
}

/** Feeds `Races` with the promises and the commands of one function or compensation. */
class InferredRaces extends Races {
  rejoin = rejoin;

  /** @type {(promise: Promise<unknown>, parent: Promise<unknown> | undefined, isOwn: boolean, hook: Function) => void} */
  onPromise(promise, parent, isOwn, hook) {
    if (isOwn && this.isDeep) {
      followPromise(promise, parent, listen);
      this.paths.add(promise, parent, hook);
    } else if (parent !== undefined) {
      followChain(promise, parent);
    }
  }

  /** @type {(next: Promise<unknown>, command: Command) => void} for the result of a handle's `then` */
  onThen(next, command) {
    if (this.isDeep) followAwait(command);
    followCommand(next, command);
  }

  /** @type {(members: unknown[], combined: Promise<unknown>, isRace: boolean) => void} */
  onCombined(members, combined, isRace) {
    const wrapped = /** @type {Promise<unknown>[]} */ (members.filter((one) => isPromise(one) && !commands.has(one)));
    if (this.isDeep) this.combine(wrapped, commandsIn(members), combined, isRace);
    else this.add(wrapped, bareWaits(members), combined);
  }

  /** @type {(handling: Handling, job: string, open: Map<bigint, Issued>) => Promise<string[]>} at the function's end */
  async warnings({ owner }, job, open) {
    const silenced = new Set(this.silenced);
    if (silenced.size === 0) return [];
    const events = await jobsHistory(owner.handle, job, { timeoutMs: HISTORY_TIMEOUT_MS }).catch(() => []);
    const unreceived = new Set(events.filter(({ kind, attempt }) => kind === 'signal' && !attempt).map(({ name }) => name));
    return [...open.values()].filter(({ command }) => silenced.has(command) && unreceived.delete(command.signal ?? ''))
      .map(({ place, command }) => `the signal ${command.signal} came, but the callback of its wait at ${place} did not run, `
        + 'because it had lost a race; to keep the callback, race the wait itself and not the result of its `then`');
  }
}

/** @type {(rules: Rules, open: Set<Command>) => InferredRaces} */
const racesOf = (rules, open) => new InferredRaces(rules, open, listen);

/** @type {(rules: Rules, dropped: Function) => void} */
function warnOfFinally(rules, dropped) {
  if (!FINALLY.test(Function.prototype.toString.call(dropped))) return;
  rules.conflict('onWait', 'a wait runs no `finally` block of the function, but release 0.2 ran them');
}

module.exports = { InferredRaces, beginAttempt, callerOf, endAttempt, racesOf, warnOfFinally };
