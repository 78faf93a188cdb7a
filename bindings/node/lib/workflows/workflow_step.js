// The tries of a workflow's steps, and their recorded failure.
'use strict';

const api = require('../generated/api_gen.js');
const { stackOf } = require('../base/failure.js');
const { describe } = require('../base/inbound.js');
const { explain } = require('../error.js');
const { forbidsRetry, handlers } = require('../jobs/job_attempt.js');
const { isolator } = require('../base/context.js');
const { shareClasses } = require('../base/shared.js');

/** @import * as aspen from '../index.js' */
/** @import { Handling } from '../jobs/job_attempt.js' */
/** @typedef {[data: Uint8Array, json: boolean, text: string]} Encoded */

/** @implements {aspen.StepError} */
class StepError extends Error {
  name = 'StepError';
  type = '';
  timedOut = false;

  /**
   * @param {string} message
   * @param {string} [step]
   * @param {string} [trace]
   */
  constructor(message, step = '', trace = '') {
    super(message);
    this.step = step;
    this.trace = trace;
    Object.defineProperty(this, 'trace', { enumerable: false });  // the stack shows it
    explain(this);
    if (trace) this.stack += `\nCaused by: ${trace}`;
  }
}

/** @implements {aspen.StepContext} */
class StepContext {
  #controller;

  /**
   * @param {api.JobsAction} action
   * @param {AbortController} controller
   */
  constructor({ key, attempt }, controller) {
    this.key = key;
    this.attempt = attempt || 1;
    this.#controller = controller;
  }

  get signal() {
    return this.#controller.signal;
  }
}

class Step {
  /** @type {unknown} what its last try threw */
  error;
  #isolate = isolator();
  /** @type {AbortController | undefined} of the running try */
  #controller;
  #run;
  #encode;

  /**
   * @param {() => unknown} run
   * @param {(value: unknown) => Encoded} encode
   */
  constructor(run, encode) {
    this.#run = run;
    this.#encode = encode;
  }

  /**
   * Runs one try in a copy of the async context that issued the step, and tells the engine how it ended.
   * @type {(action: api.JobsAction, handling: Handling) => Promise<void>}
   */
  async try(action, handling) {
    const controller = this.#controller = new AbortController();
    const inStep = { ...handling, step: new StepContext(action, controller), inStep: true };
    /** @type {(end: number, ...encoded: Encoded) => void} */
    const complete = (end, ...encoded) => {
      if (this.#controller === controller) this.#controller = undefined;
      api.jobsWorkerComplete(handling.handle, handling.token, action.command, action.number, end, ...encoded);
    };
    try {
      const run = this.#run;
      const value = await this.#isolate(() => handlers.run(inStep, async () => run()));
      complete(api.JOBS_TRY_RETURNED, ...this.#encode(value));
    } catch (error) {
      this.error = error;
      complete(forbidsRetry(error) ? api.JOBS_TRY_REJECTED : api.JOBS_TRY_FAILED, Buffer.from(stackOf(error)), false,
        describe(error));
    }
  }

  stop() {
    this.#controller?.abort();
  }
}

shareClasses({ StepError });

module.exports = { Step, StepContext, StepError };
