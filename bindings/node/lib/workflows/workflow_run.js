// Drives one attempt of a workflow: reports its commands, and performs the engine's actions.
// See docs/reference/workflow-protocol.md.
//
// A turn is two immediates that are queued together. The first delivers an outcome. Only promise jobs and ticks run
// before the second, which therefore finds all branches blocked.
'use strict';

// Not the global ones, which a program's tests may replace.
const { nextTick } = require('node:process');
const { setImmediate } = require('node:timers');
const api = require('../generated/api_gen.js');
const { jobsHistory } = require('../generated/named_gen.js');
const { callerOf } = require('../base/caller.js');
const { errorClass, errors } = require('../error.js');
const { handlers } = require('../jobs/job_attempt.js');
const { invoke } = require('../base/operation.js');
const { warnOnce } = require('../base/warnings.js');
const { Command, select } = require('./workflow_command.js');
const { PromiseWatch } = require('./workflow_promises.js');
const { Routine, Suspended } = require('./workflow_routine.js');
const { StepContext, StepError } = require('./workflow_step.js');
const { isAggregateError, isError } = require('../base/realm.js');
const { refusals } = require('./step_value.js');
const { requireRun } = require('../base/generators.js');

/** @import { Rules } from '../base/defaults.js' */
/** @import { Handling } from '../jobs/job_attempt.js' */
/** @import { Handle } from './workflow_command.js' */
/** @import { Outcome, Unwinds } from './workflow_routine.js' */

/**
 * The arguments of aspen_jobs_worker_issue, and what to do with the actions that follow.
 * @typedef {object} Request
 * @property {number} kind
 * @property {string} [name]
 * @property {string} [target]
 * @property {string} [id]
 * @property {[data: Uint8Array, json: boolean]} [value]
 * @property {number} [durationNs]
 * @property {boolean} [concurrent]
 * @property {import('../generated/named_gen.js').JobsChildOptions | undefined} [policy]
 * @property {boolean} [confined] it has the rights in `policy`, even if they are empty
 * @property {number} [graceNs]
 * @property {import('./workflow_step.js').Step} [step]
 * @property {(action: api.JobsAction) => unknown} [read] decodes its value, and may be asynchronous
 * @property {unknown} [skipped] its value if a replay for compensation passes it
 * @property {((action: api.JobsAction) => unknown) | undefined} [compensate]
 */
/** @typedef {{ request: Request, place: string, command: Command }} Issued */

/** @type {[data: Uint8Array, json: boolean]} */
const NO_VALUE = [new Uint8Array(), false];
const CAUSES_MAX = 64;
const HISTORY_TIMEOUT_MS = 5000;
const PAYLOAD_CAUSE = 2n ** 32n - 1n;

/** @type {(action: api.JobsAction, issued: Issued) => unknown} */
function errorOf({ kind, status, text, data }, { request, place }) {
  if (kind === api.JOBS_ACTION_KIND_RAISE) return request.step?.error;
  if (kind === api.JOBS_ACTION_KIND_STEP_ERROR) return new StepError(text, request.name, String(data));
  const { applied = 'maybe', retryable = false } = errors.find(({ number }) => number === status) ?? {};
  /** @type {Error} */
  const error = new (errorClass(status))({ number: status, message: text, applied, retryable, revision: 0n, text: '' });
  error.stack = error.stack?.replace(/(\n {4}at .*)+/, () => `\n    at ${place}`);  // in place of this file's frames
  return error;
}

class WorkflowRun {
  /** Whether the function was left without running its `finally` blocks. */
  dropped = false;
  #handling;
  /** @type {Unwinds} */
  #unwinds;
  #report;
  #promises = new PromiseWatch();
  #routine;
  #count = 0n;
  /** @type {Map<bigint, Issued>} the commands that have no outcome yet */
  #issued = new Map();
  /** @type {Map<bigint, (action: api.JobsAction) => unknown>} */
  #compensations = new Map();
  /** @type {Map<unknown, bigint>} the command of each error that was delivered */
  #causes = new Map();
  /** @type {Issued[]} the calls of `version` that gave false */
  #oldVersions = [];
  #inTurn = false;
  /** Whether a command was open when the routine last blocked. */
  #waiting = false;
  /** @type {Routine | undefined} one that was dropped while it waited, and has not been seen to go on */
  #left;
  #lastPlace = '';
  /** @type {AbortController | undefined} of the last compensation */
  #compensating;

  /**
   * @param {Handling} handling
   * @param {{ ordered: boolean, strict: boolean }} mode
   * @param {Rules} rules
   * @param {(error: unknown) => void} report logs an error that nothing has awaited
   */
  constructor(handling, { ordered, strict }, rules, report) {
    this.ordered = ordered;
    this.rules = rules;
    this.#handling = handling;
    if (rules.get('onWait') === 'unwind') this.#unwinds = 'always';
    else this.#unwinds = ordered && strict ? 'never' : 'alone';
    this.#report = report;
    this.#routine = this.#newRoutine();
  }

  /**
   * Settles with the attempt's answer, which is Suspended if the workflow has not ended.
   * @param {() => unknown} workflow
   * @param {string} job its id
   */
  async drive(workflow, job) {
    const main = this.#routine;
    this.#promises.open();
    try {
      await this.#turn(() => this.#start(workflow));
      while (await this.#perform(await invoke(api.jobsWorkerTurn, this.#handling.handle, {}, this.#handling.token)));
    } finally {
      await this.#leave(main);
    }
    if (main.outcome) await this.#warnOfUnused(main, job);
    const last = this.#routine.outcome;
    const outcome = last && (last.failed ? last : main.outcome);
    if (outcome === undefined) throw new Suspended();
    if (outcome.failed) throw outcome.value;
    return outcome.value;
  }

  /**
   * Issues a command that has an outcome. An error of `build` rejects the handle.
   * @param {Function} method the one that the workflow called
   * @param {() => Request} build
   * @returns {Handle}
   */
  ask(method, build) {
    const routine = this.#caller();
    let number = 0n;
    const command = new Command(routine, (change) => this.#change(number, change));
    try {
      const request = build();
      const place = callerOf(method);
      if (request.kind === api.JOBS_COMMAND_WAIT) command.signal = request.name;
      routine.races.onCommand(command, place);
      number = this.#issue(routine, request, place);
      if (number === 0n) {
        routine.refuse(command);
      } else {
        this.#issued.set(number, { request, place, command });
        routine.open.add(command);
      }
    } catch (error) {
      command.fail(error);
    }
    return command.handle;
  }

  /**
   * Issues a command that has no outcome.
   * @type {(method: Function, request: Request) => void}
   */
  tell(method, request) {
    this.#issue(this.#caller(), request, callerOf(method));
  }

  /** @param {Record<string, unknown>} choices */
  select(choices) {
    const routine = this.#caller();
    return routine.races.expose(select(choices, routine));
  }

  /** @type {(former: string, name: string) => void} */
  renamed(former, name) {
    api.jobsWorkerRenamed(this.#handling.handle, this.#handling.token, former, name);
  }

  /** @param {unknown} error with which the payload could not be decoded */
  blamePayload(error) {
    this.#causes.set(error, PAYLOAD_CAUSE);
  }

  /**
   * Until its end, the function may still await these. A right one may also ignore them, so the run does not pause.
   * @type {(main: Routine, job: string) => Promise<void>}
   */
  async #warnOfUnused(main, job) {
    for (const { request, place, command } of this.#oldVersions) {
      if (command.wasAwaited) continue;
      this.#warn(`the version ${request.name} at ${place} is false for this run, but was never awaited, and a promise counts `
        + 'as true; write `await flow.version(...)`');
    }
    const silenced = new Set(main.races.silenced);
    if (silenced.size === 0) return;
    const events = await jobsHistory(this.#handling.owner.handle, job, { timeoutMs: HISTORY_TIMEOUT_MS }).catch(() => []);
    const unreceived = new Set(events.filter(({ kind, attempt }) => kind === 'signal' && !attempt).map(({ name }) => name));
    for (const { place, command } of this.#issued.values()) {
      if (!silenced.has(command) || !unreceived.delete(command.signal ?? '')) continue;
      this.#warn(`the signal ${command.signal} came, but the callback of its wait at ${place} did not run, because it had lost `
        + 'a race; to keep the callback, race the wait itself and not the result of its `then`');
    }
  }

  /** @param {string} message */
  #warn(message) {
    const { handle, token, kind } = this.#handling;
    api.jobsWorkerLog(handle, token, message);
    warnOnce('ASPEN_WORKFLOW', `workflow ${kind}`, message, message);
  }

  #newRoutine() {
    return new Routine(this.#promises, this.#unwinds, this.rules);
  }

  /** A function that was stopped shares its flow object with the compensations, so the async context decides. */
  #caller() {
    const routine = handlers.getStore()?.routine;
    return routine?.promises === this.#promises ? routine : this.#routine;
  }

  /** @type {(routine: Routine, request: Request, place: string) => bigint} 0 if the routine no longer runs */
  #issue(routine, request, place) {
    if (routine.state !== 'running') {
      this.#wentOn(routine, request, place);
      return 0n;
    }
    const outside = this.#waiting ? api.JOBS_TIMING_RACE : api.JOBS_TIMING_STRAY;
    const number = this.#send(request, this.#inTurn ? api.JOBS_TIMING_TURN : outside, place);
    if (request.compensate) this.#compensations.set(number, request.compensate);
    this.#lastPlace = place;
    this.#noteStray();
    return number;
  }

  /** @type {(request: Request, timing: number, place: string) => bigint} */
  #send(request, timing, place) {
    const { kind, name = '', target = '', id = '', value = NO_VALUE, durationNs = 0, concurrent = false } = request;
    const { handle, token } = this.#handling;
    const number = ++this.#count;
    if (request.policy) {
      const [priority, tags, attemptsMax, backoffNs, timeoutNs, retentionNs, ...rights] = request.policy;
      api.jobsWorkerConfigure(handle, token, number, priority, tags, attemptsMax, backoffNs, timeoutNs, retentionNs);
      if (request.confined) api.jobsWorkerConfine(handle, token, number, ...rights);
    }
    if (request.graceNs) api.jobsWorkerCancelGrace(handle, token, number, request.graceNs);
    const compensable = request.compensate !== undefined && kind !== api.JOBS_COMMAND_DEFER;
    api.jobsWorkerIssue(handle, token, number, kind, name, target, id, ...value, durationNs, compensable, concurrent,
      timing, 0, place);
    return number;
  }

  /**
   * A dropped routine that goes on was waiting for something else beside its commands, which no replay can repeat.
   * @type {(routine: Routine, request: Request, place: string) => void}
   */
  #wentOn(routine, request, place) {
    if (routine !== this.#left) return;
    this.#left = undefined;
    this.#send(request, api.JOBS_TIMING_RACE, place);
  }

  /** @type {(number: bigint, change: number, reason?: string) => void} */
  #change(number, change, reason = '') {
    api.jobsWorkerChange(this.#handling.handle, this.#handling.token, number, change, reason);
    this.#noteStray();
  }

  /** Outside a turn, the routine is blocked again when the promise jobs have run out. */
  #noteStray() {
    if (!this.#inTurn) Promise.resolve().then(() => nextTick(() => this.#blocked()));
  }

  #blocked() {
    const { open, races } = this.#routine;
    this.#waiting = open.size > 0;
    const problem = races.problem();
    if (problem) api.jobsWorkerChange(this.#handling.handle, this.#handling.token, 0n, api.JOBS_CHANGE_PAUSE, problem);
  }

  /** @type {(deliver: () => void) => Promise<void>} */
  #turn(deliver) {
    return new Promise((resolve) => {
      setImmediate(() => {
        this.#inTurn = true;
        deliver();
      });
      setImmediate(() => {
        this.#inTurn = false;
        this.#blocked();
        resolve();
      });
    });
  }

  /** @type {(body: () => unknown, step?: StepContext) => void} */
  #start(body, step) {
    const routine = this.#routine;
    handlers.run({ ...this.#handling, routine, step }, async () => {
      try {
        this.#end(routine, { failed: false, value: await body() });
      } catch (error) {
        this.#end(routine, { failed: true, value: error });
      }
    });
  }

  /** @type {(routine: Routine, outcome: Outcome) => void} */
  #end(routine, outcome) {
    const { failed, value } = outcome;
    if (routine.state === 'running') {
      api.jobsWorkerEnd(this.#handling.handle, this.#handling.token, failed, failed ? this.#causeOf(value) : 0n);
    } else {
      this.#wentOn(routine, { kind: api.JOBS_COMMAND_SLEEP }, this.#lastPlace);
      if (failed && !(value instanceof Suspended)) this.#report(value);
    }
    routine.end(outcome);
  }

  /** @type {(thrown: unknown) => bigint} the command whose error it is or wraps, or 0 */
  #causeOf(thrown) {
    /** @type {any[]} */
    const found = [thrown];
    for (const error of found) {
      const command = this.#causes.get(error);
      if (command !== undefined) return command;
      if (found.length >= CAUSES_MAX || !isError(error)) continue;
      if (error.cause !== undefined) found.push(error.cause);
      if (isAggregateError(error)) found.push(...error.errors.slice(0, CAUSES_MAX));
    }
    return 0n;
  }

  /** @type {(actions: api.JobsAction[]) => Promise<boolean>} false at the end of the attempt */
  async #perform(actions) {
    if (actions.length === 0) await new Promise((resolve) => setImmediate(resolve));  // until the stray has blocked
    for (const action of actions) {
      const issued = this.#issued.get(action.command);
      switch (action.kind) {
        case api.JOBS_ACTION_KIND_LEAVE:
          return false;
        case api.JOBS_ACTION_KIND_COMPENSATE:
          await this.#compensate(action);
          break;
        case api.JOBS_ACTION_KIND_RUN:
          issued?.request.step?.try(action, { ...this.#handling, routine: issued.command.routine });
          break;
        case api.JOBS_ACTION_KIND_STOP:
          issued?.request.step?.stop();
          break;
        default:
          if (issued) await this.#deliver(action, issued);
      }
    }
    return true;
  }

  /** @type {(action: api.JobsAction, issued: Issued) => Promise<void>} */
  async #deliver(action, issued) {
    const { request, command } = issued;
    /** @type {Outcome} */
    const outcome = { failed: false, value: request.skipped };
    try {
      // Before the turn, so that even a schema that waits for I/O causes no stray.
      if (action.kind === api.JOBS_ACTION_KIND_VALUE) outcome.value = await request.read?.(action);
      else if (action.kind !== api.JOBS_ACTION_KIND_SKIPPED) throw errorOf(action, issued);
    } catch (/** @type {any} */ error) {
      if (action.kind === api.JOBS_ACTION_KIND_VALUE && request.kind === api.JOBS_COMMAND_WAIT
        && error?.code === 'BAD_REQUEST' && this.rules.get('badSignals') === 'skip') {
        return this.#change(action.command, api.JOBS_CHANGE_REFUSE, error.message);
      }
      if (!refusals.has(error)) this.#causes.set(error, action.command);
      Object.assign(outcome, { failed: true, value: error });
    }
    this.#issued.delete(action.command);
    if (command.routine !== this.#routine) return;
    if (request.kind === api.JOBS_COMMAND_VERSION && outcome.value === false) this.#oldVersions.push(issued);
    command.routine.races.onTurn(command, !outcome.failed);
    await this.#turn(() => (outcome.failed ? command.fail(outcome.value) : command.succeed(outcome.value)));
  }

  /** @param {api.JobsAction} action */
  async #compensate(action) {
    await this.#routine.stop();
    this.#routine = this.#newRoutine();
    this.#compensating = new AbortController();
    const step = new StepContext(action, this.#compensating);
    const compensate = /** @type {Function} */ (this.#compensations.get(action.command));
    await this.#turn(() => this.#start(async () => requireRun(await compensate(action), 'the compensation'), step));
  }

  /** @param {Routine} main */
  async #leave(main) {
    const routine = this.#routine;
    const stopped = routine.stop();
    this.dropped = main.state === 'dropped';
    if (routine.state === 'dropped' && routine.open.size > 0) this.#left = routine;
    for (const { request } of this.#issued.values()) request.step?.stop();
    if (!routine.outcome) this.#compensating?.abort();
    await stopped;
    // A function that has not ended may await the error in a later attempt.
    this.#promises.close((error) => {
      if (main.outcome && error !== main.outcome.value && !(error instanceof Suspended)) this.#report(error);
    });
  }
}

module.exports = { WorkflowRun };
