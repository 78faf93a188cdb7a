// The `flow` object: turns a workflow's calls into commands. See types/workflow.d.ts.
'use strict';

const crypto = require('node:crypto');
const { methodProxy } = require('../actors/actor.js');
const { encodeArguments } = require('../actors/actor_host.js');
const api = require('../generated/api_gen.js');
const { JOBS_CHILD_OPTIONS, jobsChildOptions } = require('../generated/named_gen.js');
const { delayNanoseconds, nanoseconds, text } = require('../call.js');
const { Attempt, decodeValue, encodeValue } = require('../jobs/job_attempt.js');
const { stepPolicy } = require('../jobs/job_policy.js');
const { knownOptions } = require('../base/operation.js');
const { statesRights } = require('../base/values.js');
const { isPromise } = require('../base/realm.js');
const { refuseGenerator } = require('../base/generators.js');
const { fromValue, requestTypes } = require('../rpc/rpc_handler.js');
const { bodyDecoder, replyReader } = require('../payload/payload.js');
const { decodeForCompensation, decodeStepValue, encodeJson, encodeStepValue } = require('./step_value.js');
const { Step } = require('./workflow_step.js');

/** @import * as aspen from '../index.js' */
/** @import { Request, WorkflowRun } from './workflow_run.js' */
/** @typedef {Partial<aspen.Returns<aspen.Schema>> & aspen.CallOptions} Typed */
/** @typedef {aspen.StepOptions<any> & Typed} StepOptions */
/** @typedef {aspen.ChildOptions & aspen.Compensated<any> & Typed} ChildOptions */
/** @typedef {(action: api.JobsAction) => unknown} Reader */

const LIMIT_MS_MAX = 3650 * 86_400_000;

/** @type {(returns: unknown) => Reader} */
function reader(returns) {
  const read = replyReader(returns);
  return ({ data, json }) => read(data, json);
}

/** @type {(compensate: unknown, read: Reader) => Reader | undefined} */
function compensation(compensate, read) {
  if (compensate === undefined) return undefined;
  if (typeof compensate !== 'function') throw new TypeError('a compensation must be a function');
  return async (action) => compensate(await read(action));
}

/** @type {(rules: WorkflowRun['rules'], options: aspen.CallOptions) => number} 0 also for a value that earlier releases ignored */
function limitOf(rules, { timeoutMs }) {
  const isValid = typeof timeoutMs === 'number' && timeoutMs > 0 && timeoutMs <= LIMIT_MS_MAX;
  if (!isValid || rules.get('stepTimeouts') === 'ignore') return 0;
  rules.conflict('stepTimeouts', 'release 0.3 ignored timeoutMs of a step, a child, a join or an actor call', '0.3');
  return nanoseconds(timeoutMs, 'timeoutMs');
}

/** @type {(name: string, make: () => unknown, read: Reader) => Request} */
const recordedRequest = (name, make, read) => ({ kind: api.JOBS_COMMAND_STEP, name, step: new Step(make, encodeJson), read });

/** @type {(request: Request) => Request} */
const concurrent = (request) => ({ ...request, concurrent: true });

/**
 * @param {WorkflowRun} workflow
 * @param {string} name
 * @param {() => unknown} run
 * @param {unknown} third the compensation, or the options
 * @param {StepOptions} [fourth]
 * @returns {Request}
 */
function stepRequest({ ordered, rules }, name, run, third, fourth) {
  const short = typeof third === 'object' && third !== null && fourth === undefined;
  const options = knownOptions(short ? /** @type {StepOptions} */ (third) : fourth, 'returns', 'policy', 'compensate');
  if (typeof run !== 'function') throw new TypeError('a step must be a function');
  const check = options.returns == null ? undefined : bodyDecoder(options.returns);
  /** @type {Reader | undefined} */
  const checked = check && ((action) => check(decodeValue(action)));
  const typed = ordered && !check && rules.get('stepValues') === 'typed';
  return {
    kind: api.JOBS_COMMAND_STEP,
    name: text(name, 'name'),
    ...options.policy !== undefined && stepPolicy(options.policy),
    durationNs: limitOf(rules, options),
    step: new Step(run, typed ? (value) => encodeStepValue(value, name, rules) : encodeJson),
    read: checked ?? ((action) => decodeStepValue(action, name, rules)),
    compensate: compensation(short || third === undefined ? options.compensate : third,
      checked ?? ((action) => decodeForCompensation(action, name, rules))),
  };
}

/** @type {(ms: number) => Request} */
function sleepRequest(ms) {
  return { kind: api.JOBS_COMMAND_SLEEP, durationNs: delayNanoseconds(ms, 'ms') };
}

/** @type {(timeoutMs: number | undefined) => number} */
const waitLimit = (timeoutMs) => (typeof timeoutMs === 'number' && timeoutMs <= 0 ? 1 : nanoseconds(timeoutMs, 'timeoutMs'));

/** @type {(name: string, options?: Typed) => Request} */
function waitRequest(name, options) {
  const { returns, timeoutMs } = knownOptions(options, 'returns');
  const durationNs = waitLimit(timeoutMs);
  return { kind: api.JOBS_COMMAND_WAIT, name: text(name, 'name'), durationNs, read: reader(returns) };
}

/** @type {(predicate: () => unknown, options?: aspen.CallOptions) => Request} */
function conditionRequest(predicate, options) {
  if (typeof predicate !== 'function') throw new TypeError('a condition must be a function, such as () => items.length > 0');
  const holds = () => {
    const result = predicate();
    if (isPromise(result)) throw new TypeError('the condition has returned a promise, which counts as true; it must not be async');
    return Boolean(result);
  };
  return { kind: api.JOBS_COMMAND_CONDITION, durationNs: waitLimit(knownOptions(options).timeoutMs), holds, read: () => false };
}

/** @type {(workflow: WorkflowRun, kind: string, payload: unknown, options?: ChildOptions) => Request} */
function childRequest({ rules }, kind, payload, options) {
  const given = knownOptions(options, ...JOBS_CHILD_OPTIONS, 'returns', 'compensate');
  const read = reader(given.returns);
  return {
    kind: api.JOBS_COMMAND_CHILD,
    name: text(kind, 'kind'),
    value: encodeValue(payload),
    policy: jobsChildOptions(given),
    confined: statesRights(given),
    durationNs: limitOf(rules, given),
    read,
    compensate: compensation(given.compensate, read),
  };
}

/** @implements {aspen.Workflow} */
class Workflow extends Attempt {
  #run;

  /**
   * @param {api.JobsWorkerHandle} handle
   * @param {api.JobsRequest} request
   * @param {AbortController} controller
   * @param {WorkflowRun} run
   */
  constructor(handle, request, controller, run) {
    super(handle, request, controller);
    this.#run = run;
  }

  /** @type {(name: string, run: () => unknown, compensate?: unknown, options?: StepOptions) => Promise<any>} */
  step(name, run, compensate, options) {
    return this.#run.ask(this.step, () => stepRequest(this.#run, name, run, compensate, options));
  }

  /** @type {(name: string, run: () => unknown, compensate?: unknown, options?: StepOptions) => aspen.FlowHandle<any>} */
  stepOf(name, run, compensate, options) {
    return this.#run.ask(this.stepOf, () => concurrent(stepRequest(this.#run, name, run, compensate, options)));
  }

  /** @type {aspen.Workflow['sleep']} */
  sleep(ms) {
    return this.#run.ask(this.sleep, () => sleepRequest(ms));
  }

  /** @type {aspen.Workflow['timer']} */
  timer(ms) {
    return this.#run.ask(this.timer, () => concurrent(sleepRequest(ms)));
  }

  /** @type {(name: string, options?: Typed) => Promise<any>} */
  wait(name, options) {
    return this.#run.ask(this.wait, () => waitRequest(name, options));
  }

  /** @type {(name: string, options?: Typed) => aspen.FlowHandle<any>} */
  signalOf(name, options) {
    return this.#run.ask(this.signalOf, () => concurrent(waitRequest(name, options)));
  }

  /** @type {aspen.Workflow['on']} */
  on(name, handler) {
    if (typeof handler !== 'function') throw new TypeError('the handler must be a function');
    refuseGenerator(handler, 'the handler');
    /** @type {Reader} */
    const read = (action) => fromValue(requestTypes.get(handler), decodeValue(action));
    this.#run.on(this.on, { kind: api.JOBS_COMMAND_HANDLE, name: text(name, 'name'), concurrent: true, read }, handler);
  }

  /** @type {aspen.Workflow['condition']} */
  condition(predicate, options) {
    return this.#run.ask(this.condition, () => concurrent(conditionRequest(predicate, options)));
  }

  /** @type {(kind: string, payload?: unknown, options?: ChildOptions) => Promise<any>} */
  child(kind, payload, options) {
    return this.#run.ask(this.child, () => childRequest(this.#run, kind, payload, options));
  }

  /** @type {(kind: string, payload?: unknown, options?: ChildOptions) => aspen.FlowHandle<any>} */
  childOf(kind, payload, options) {
    return this.#run.ask(this.childOf, () => concurrent(childRequest(this.#run, kind, payload, options)));
  }

  /** @type {aspen.Workflow['select']} */
  select(choices) {
    return this.#run.select(choices);
  }

  /** @type {aspen.Workflow['start']} */
  start(kind, payload, options) {
    return this.#run.ask(this.start, () => ({
      kind: api.JOBS_COMMAND_START,
      name: text(kind, 'kind'),
      value: encodeValue(payload),
      policy: jobsChildOptions(knownOptions(/** @type {aspen.JobOptions & aspen.JobRights} */ (options), ...JOBS_CHILD_OPTIONS)),
      confined: statesRights(options ?? {}),
      read: (action) => String(decodeValue(action)),
      skipped: '',
    }));
  }

  /** @type {(child: string, options?: Typed) => Promise<any>} */
  join(child, options) {
    return this.#run.ask(this.join, () => {
      const given = knownOptions(options, 'returns');
      const name = text(child, 'a job id');
      return { kind: api.JOBS_COMMAND_JOIN, name, read: reader(given.returns), durationNs: limitOf(this.#run.rules, given) };
    });
  }

  /** @type {aspen.Workflow['actor']} */
  actor(kind, id, options) {
    const given = knownOptions(/** @type {Typed} */ (options), 'returns');
    const actor = { target: text(kind, 'kind'), id: text(id, 'id'), durationNs: limitOf(this.#run.rules, given) };
    const read = replyReader(given.returns);
    return methodProxy((method) => {
      /** @type {(...args: unknown[]) => Promise<unknown>} */
      const call = (...args) => this.#run.ask(call, () => ({
        kind: api.JOBS_COMMAND_CALL,
        name: text(method, 'method'),
        ...actor,
        value: [encodeArguments(args), true],
        read: ({ data }) => read(data.length > 0 ? data : Buffer.from('null'), true),
      }));
      return call;
    });
  }

  /** @type {aspen.Workflow['signalJob']} */
  signalJob(job, name, value) {
    return this.#run.ask(this.signalJob, () => (
      { kind: api.JOBS_COMMAND_SEND, target: text(job, 'a job id'), name: text(name, 'name'), value: encodeValue(value) }));
  }

  /** @type {aspen.Workflow['closeSignals']} */
  closeSignals() {
    return this.#run.closeSignals(this.closeSignals);
  }

  /** @type {aspen.Workflow['now']} */
  now() {
    return this.#run.ask(this.now, () => recordedRequest('aspen.now', () => Date.now(), (ms) => new Date(Number(decodeValue(ms)))));
  }

  /** @type {aspen.Workflow['random']} */
  random() {
    return this.#run.ask(this.random, () => recordedRequest('aspen.random', () => Math.random(), decodeValue));
  }

  /** @type {aspen.Workflow['uuid']} */
  uuid() {
    return this.#run.ask(this.uuid, () => recordedRequest('aspen.uuid', () => crypto.randomUUID(), decodeValue));
  }

  /** @type {aspen.Workflow['set']} */
  set(name, value) {
    this.#run.tell(this.set, { kind: api.JOBS_COMMAND_SET, name: text(name, 'name'), value: encodeValue(value) });
  }

  /** @type {aspen.Workflow['defer']} */
  defer(name, compensate) {
    if (typeof compensate !== 'function') throw new TypeError('a compensation must be a function');
    this.#run.tell(this.defer, { kind: api.JOBS_COMMAND_DEFER, name: text(name, 'name'), compensate: () => compensate() });
  }

  /** @type {aspen.Workflow['version']} */
  version(name) {
    return this.#run.ask(this.version, () => (
      { kind: api.JOBS_COMMAND_VERSION, name: text(name, 'name'), read: decodeValue, skipped: false }));
  }

  /** @type {aspen.Workflow['renamed']} */
  renamed(former, name) {
    this.#run.renamed(text(former, 'former'), text(name, 'name'));
  }

  /** @type {(payload?: unknown) => any} the command stays open until the attempt ends */
  continueAsNew(payload) {
    return this.#run.continueAsNew(this.continueAsNew, payload);
  }
}

module.exports = { Workflow };
