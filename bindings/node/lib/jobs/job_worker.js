// Runs a handler over the jobs of a kind.
'use strict';

const api = require('../generated/api_gen.js');
const { FailureLog, stackOf } = require('../base/failure.js');
const { describe, receive } = require('../base/inbound.js');
const { handling } = require('../monitoring/interceptors.js');
const { Attempt, decodeValue, encodeValue, forbidsRetry } = require('./job_attempt.js');
const { invoke } = require('../base/operation.js');
const { Lifetime, inheriting, under } = require('../base/origin.js');
const { drainOptions } = require('../coordination/queue.js');
const { fromValue, requestTypes } = require('../rpc/rpc_handler.js');
const { Workflow } = require('../workflows/workflow.js');
const { Suspended } = require('../workflows/workflow_routine.js');
const { WorkflowRun } = require('../workflows/workflow_run.js');
const { isPromise } = require('../base/realm.js');

/** @import * as aspen from '../index.js' */
/** @import { Rules } from '../base/defaults.js' */
/** @import { Owner } from '../base/operation.js' */

/** @implements {aspen.Worker} */
class JobWorker {
  #handle;
  #handler;
  #rules;
  #ended;
  #owner;
  #kind;
  #failures = new FailureLog();
  /** @type {Map<bigint, AbortController>} */
  #running = new Map();

  /**
   * @param {Owner} owner
   * @param {string} kind
   * @param {api.JobsWorkerHandle} handle
   * @param {aspen.WorkflowHandler} handler
   * @param {Rules | undefined} rules only of a workflow
   */
  constructor(owner, kind, handle, handler, rules) {
    this.#handle = handle;
    this.#handler = handler;
    this.#rules = rules;
    this.#owner = owner;
    this.#kind = kind;
    const fetch = () => invoke(api.jobsWorkerNext, handle, {});
    this.#ended = receive(owner, `the worker of job kind ${kind}`, fetch,
      (request) => (request.cancel ? this.#running.get(request.token)?.abort() : this.#run(request)))
      .then(() => {
        this.close();
        for (const [token, controller] of this.#running) {
          api.jobsWorkerRelease(handle, token); // before its handler returns half a result
          controller.abort();
        }
      });
  }

  /** @type {(request: api.JobsRequest) => Promise<void>} */
  async #run(request) {
    const controller = new AbortController();
    const what = `attempt ${request.attempt} of job ${request.id}`;
    const context = { owner: this.#owner, kind: this.#kind, handle: this.#handle, token: request.token };
    const workflow = this.#rules && new WorkflowRun(context, request, this.#rules.forRun(request),
      (part, error) => this.#failures.report(`${part} in ${what}`, error));
    const attempt = workflow
      ? new Workflow(this.#handle, request, controller, workflow)
      : new Attempt(this.#handle, request, controller);
    const payload = { data: request.payload, json: request.json };
    const handle = async () => {
      let value;
      try {
        value = fromValue(requestTypes.get(this.#handler), decodeValue(payload));
        if (isPromise(value)) value = await value;
      } catch (error) {
        workflow?.blamePayload(error);
        throw error;
      }
      return Reflect.apply(this.#handler, undefined, [value, attempt]);
    };
    const lifetime = inheriting.has(this) ? new Lifetime(0) : undefined;
    if (lifetime) controller.signal.addEventListener('abort', () => lifetime.end());
    this.#running.set(request.token, controller);
    try {
      const run = workflow ? () => workflow.drive(handle, attempt.id) : handle;
      const result = await under({ handler: request.handler, lifetime, job: context },
        () => (this.#owner.interceptors ? this.#intercepted(attempt, run) : run()));
      api.jobsWorkerSucceed(this.#handle, request.token, ...encodeValue(result));
    } catch (error) {
      const stopped = error instanceof Suspended || controller.signal.aborted || this.#owner.closed;
      if (!stopped) this.#failures.report(what, error);
      api.jobsWorkerFailTraced(this.#handle, request.token, describe(error), stopped ? '' : stackOf(error), false,
        forbidsRetry(error));
    }
    if (workflow?.dropped) {
      workflow.inference?.warnOfFinally(workflow.rules, requestTypes.get(this.#handler)?.handler ?? this.#handler);
    }
    lifetime?.end();
    this.#running.delete(request.token);
  }

  /** @type {(attempt: Attempt, run: () => Promise<unknown>) => Promise<unknown>} */
  async #intercepted(attempt, run) {
    const details = /** @type {const} */ (
      { kind: 'job_attempt', name: this.#kind, id: attempt.id, attempt: attempt.attempt });
    const outcome = await handling(this.#owner, details, attempt, () => run().catch((error) => {
      if (error instanceof Suspended) return error;  // a workflow's sleep is no failure
      throw error;
    }));
    if (outcome instanceof Suspended) throw outcome;
    return outcome;
  }

  wait() {
    return this.#ended;
  }

  /** @type {aspen.Worker['drain']} */
  async drain(options) {
    return Number((await invoke(api.jobsWorkerDrain, this.#handle, ...drainOptions(options))).jobs);
  }

  close() {
    api.jobsWorkerClose(this.#handle);
  }

  [Symbol.dispose]() {
    this.close();
  }
}

module.exports = { JobWorker };
