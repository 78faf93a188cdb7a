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
const { describe } = require('../base/inbound.js');
const { errorClass, errors } = require('../error.js');
const { PermanentError, encodeValue, handlers } = require('../jobs/job_attempt.js');
const { invoke } = require('../base/operation.js');
const { warnOnce } = require('../base/warnings.js');
const { Command, select } = require('./workflow_command.js');
const { SignalHandlers } = require('./workflow_handlers.js');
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
 * @property {() => boolean} [holds] the predicate of a condition
 * @property {unknown} [skipped] its value if a replay for compensation passes it
 * @property {((action: api.JobsAction) => unknown) | undefined} [compensate]
 */
/** @typedef {{ request: Request, place: string, command: Command }} Issued */

/** @type {[data: Uint8Array, json: boolean]} */
const NO_VALUE = [new Uint8Array(), false];
const CAUSES_MAX = 64;
const UNAWAITED = 'a branch that nothing awaited';
const PAYLOAD_CAUSE = 2n ** 32n - 1n;

/** @type {(action: api.JobsAction, issued: Issued) => unknown} */
function errorOf({ kind, status, text, data }, { request, place }) {
  if (kind === api.JOBS_ACTION_KIND_RAISE) return request.step?.error;
  if (kind === api.JOBS_ACTION_KIND_STEP_ERROR) return new StepError(text, request.name, String(data));
  const { applied = 'maybe', retryable = false } = errors.find(({ number }) => number === status) ?? {};
  /** @type {Error} */
  const error = new (errorClass(status))({ number: status, message: text, applied, retryable, revision: 0n, text: '' });
  // In place of this file's frames.
  if (place) error.stack = error.stack?.replace(/(\n {4}at .*)+/, () => `\n    at ${place}`);
  return error;
}

/** @type {(command: Command, outcome: Outcome) => void} */
const settle = (command, { failed, value }) => (failed ? command.fail(value) : command.succeed(value));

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
  /** @type {Outcome | undefined} of the routine, until the engine is told */
  #ending;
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
   * @param {(what: string, error: unknown) => void} report logs an error that the job's answer does not show
   */
  constructor(handling, { ordered, strict }, rules, report) {
    this.ordered = ordered;
    this.rules = rules;
    this.inference = rules.get('races') === 'inferred' ? require('../legacy/workflow_inference.js') : undefined;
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
    this.inference?.beginAttempt();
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
    const command = this.#newCommand();
    this.#open(command, method, build);
    return command.handle;
  }

  /** @type {(method: Function, request: Request & { name: string }, handler: (value: any) => unknown) => void} */
  on(method, request, handler) {
    const routine = this.#caller();
    routine.handlers ??= new SignalHandlers(routine, (command, outcome) => this.#reply(command, outcome));
    routine.handlers.add(request.name, handler, { ...this.#handling, routine }, () => {
      const command = this.#newCommand();
      this.#open(command, method, () => request);
      return command;
    });
  }

  /** @type {(method: Function) => Promise<void>} */
  closeSignals(method) {
    const closed = this.ask(method, () => ({ kind: api.JOBS_COMMAND_CLOSE_SIGNALS }));
    const routine = this.#caller();
    routine.isClosed = true;
    return routine.handlers?.drainAfter(closed) ?? closed;
  }

  /** @type {(method: Function, payload: unknown) => Handle} */
  continueAsNew(method, payload) {
    const command = this.#newCommand();
    const { routine } = command;
    const build = () => ({ kind: api.JOBS_COMMAND_CONTINUE_AS_NEW, value: encodeValue(payload) });
    const begin = () => {
      if (command.number !== 0n) return;
      if (routine.state === 'running') this.#reportBranches();
      this.#open(command, method, build);
      if (!command.done) routine.conditions.clear();
    };
    try {
      if (routine.handlers) {
        build();  // a bad payload must fail before the calling handler counts as ended
        if (routine.state === 'running') routine.add(command);
        routine.handlers.continueWith(begin);
      } else {
        begin();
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
    this.#issue(this.#caller(), request, this.inference?.callerOf(method) ?? '');
  }

  /** @param {Record<string, unknown>} choices */
  select(choices) {
    const routine = this.#caller();
    const selected = select(choices, routine);
    return routine.races?.expose(selected) ?? selected;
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
      this.#warn(`the version ${request.name}${place && ` at ${place}`} is false for this run, but was never awaited, and a `
        + 'promise counts as true; write `await flow.version(...)`');
    }
    for (const message of await main.races?.warnings(this.#handling, job, this.#issued) ?? []) this.#warn(message);
  }

  /** @param {string} message */
  #warn(message) {
    const { handle, token, kind } = this.#handling;
    api.jobsWorkerLog(handle, token, message);
    warnOnce('ASPEN_WORKFLOW', `workflow ${kind}`, message, message);
  }

  #newRoutine() {
    const routine = new Routine(this.#promises, this.#unwinds);
    routine.races = this.inference?.racesOf(this.rules, routine.open);
    return routine;
  }

  #newCommand() {
    return new Command(this.#caller(), (number, change) => this.#change(number, change));
  }

  /** @type {(command: Command, method: Function, build: () => Request) => void} */
  #open(command, method, build) {
    const { routine } = command;
    try {
      const request = build();
      if (request.holds?.()) {
        if (!this.#inTurn || routine.state !== 'running') return command.succeed(true);
        // Another branch can make it false before an `await` returns, so the end of the turn decides.
        command.holds = request.holds;
        command.issue = () => this.#open(command, method, () => request);
        return routine.add(command);
      }
      command.issue = undefined;
      const place = this.inference?.callerOf(method) ?? '';
      if (request.kind === api.JOBS_COMMAND_WAIT) command.signal = request.name;
      command.holds = request.holds;
      routine.races?.onCommand(command, place);
      command.number = this.#issue(routine, request, place);
      if (command.number === 0n) return routine.refuse(command);
      this.#issued.set(command.number, { request, place, command });
      routine.add(command);
    } catch (error) {
      command.fail(error);
    }
  }

  /** @type {(command: Command, outcome: Outcome) => void} the handler of the command's signal has ended */
  #reply(command, { failed, value }) {
    const { handle, token } = this.#handling;
    if (failed) {
      const end = value instanceof PermanentError ? api.JOBS_TRY_REJECTED : api.JOBS_TRY_FAILED;
      if (end === api.JOBS_TRY_FAILED && !command.isRequest) this.#report('a signal handler', value);
      api.jobsWorkerReply(handle, token, command.number, end, this.#causeOf(value), ...NO_VALUE, describe(value));
      return;
    }
    try {
      const result = command.isRequest ? encodeValue(value) : NO_VALUE;
      api.jobsWorkerReply(handle, token, command.number, api.JOBS_TRY_RETURNED, 0n, ...result, '');
    } catch (error) {
      this.#reply(command, { failed: true, value: error });
    }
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
    if (this.#routine.state === 'running') this.#reportBranches();
    this.#reportEnd();
    const problem = races?.problem();
    if (problem) api.jobsWorkerChange(this.#handling.handle, this.#handling.token, 0n, api.JOBS_CHANGE_PAUSE, problem);
  }

  #reportBranches() {
    for (const { number, isAwaited, error } of this.#promises.takeChanges()) {
      if (error instanceof Suspended) continue;
      const change = isAwaited ? api.JOBS_CHANGE_AWAIT_BRANCH : api.JOBS_CHANGE_FAIL_BRANCH;
      api.jobsWorkerChange(this.#handling.handle, this.#handling.token, number, change, isAwaited ? '' : describe(error));
    }
  }

  #reportEnd() {
    if (!this.#ending) return;
    const { failed, value } = this.#ending;
    this.#ending = undefined;
    this.#reportBranches();
    api.jobsWorkerEnd(this.#handling.handle, this.#handling.token, failed, failed ? this.#causeOf(value) : 0n);
  }

  /** @type {(deliver: () => void) => Promise<void>} also resumes the branches whose conditions then hold */
  #turn(deliver) {
    return new Promise((resolve) => {
      setImmediate(() => {
        this.#inTurn = true;
        deliver();
      });
      const finish = () => {
        const met = this.#routine.metCondition();
        if (!met) this.#routine.conditions.forEach((condition) => condition.issue?.());
        this.#inTurn = false;
        if (!met) this.#blocked();
        resolve(met && this.#turn(() => this.#meet(...met)));
      };
      setImmediate(this.#promises.learnsLate ? () => setImmediate(finish) : finish);
    });
  }

  /** @type {(condition: Command, outcome: Outcome) => void} */
  #meet(condition, outcome) {
    condition.withdraw();
    this.#issued.delete(condition.number);
    settle(condition, outcome);
  }

  /** @type {(body: () => unknown, step?: StepContext) => void} */
  #start(body, step) {
    const routine = this.#routine;
    handlers.run({ ...this.#handling, routine, step }, async () => {
      try {
        const value = await body();
        if (routine.handlers) {
          const request = { kind: api.JOBS_COMMAND_CLOSE_SIGNALS, name: 'handlers' };
          await routine.handlers.finish(() => this.ask(body, () => request));
        }
        this.#end(routine, { failed: false, value });
      } catch (error) {
        this.#end(routine, { failed: true, value: error });
      }
    });
  }

  /** @type {(routine: Routine, outcome: Outcome) => void} */
  #end(routine, outcome) {
    const { failed, value } = outcome;
    if (routine.state === 'running') {
      // Only the end of the turn shows which branches have failed in it.
      this.#ending = outcome;
      if (!this.#inTurn) this.#reportEnd();
    } else {
      this.#wentOn(routine, { kind: api.JOBS_COMMAND_SLEEP }, this.#lastPlace);
      if (failed && !(value instanceof Suspended)) this.#report(UNAWAITED, value);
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
    if (actions.length === 0 && this.#routine.conditions.size > 0) await this.#turn(() => {});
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
      const isSignal = request.kind === api.JOBS_COMMAND_WAIT || request.kind === api.JOBS_COMMAND_HANDLE;
      if (action.kind === api.JOBS_ACTION_KIND_VALUE && isSignal
        && error?.code === 'BAD_REQUEST' && this.rules.get('badSignals') === 'skip') {
        return this.#change(action.command, api.JOBS_CHANGE_REFUSE, error.message);
      }
      if (!refusals.has(error)) this.#causes.set(error, action.command);
      Object.assign(outcome, { failed: true, value: error });
    }
    this.#issued.delete(action.command);
    if (command.routine !== this.#routine) return;
    if (request.kind === api.JOBS_COMMAND_VERSION && outcome.value === false) this.#oldVersions.push(issued);
    command.isRequest = action.number !== 0;
    command.routine.races?.onTurn(command, !outcome.failed);
    await this.#turn(() => settle(command, outcome));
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
      if (main.outcome && error !== main.outcome.value && !(error instanceof Suspended)) this.#report(UNAWAITED, error);
    });
    this.inference?.endAttempt();
  }
}

module.exports = { WorkflowRun };
