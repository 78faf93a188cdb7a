// What the handler of a job or a workflow knows about its attempt.
'use strict';

const api = require('../generated/api_gen.js');
const { AspenError } = require('../error.js');
const { currentOrigin, under } = require('../base/origin.js');
const { isPermanent } = require('../payload/payload.js');
const { decode, encode } = require('../rpc/rpc.js');
const { shareClasses } = require('../base/shared.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

/**
 * In a workflow, `routine` is the function or the compensation that the code belongs to. `step` is set in a step and in
 * a compensation, and `inStep` only in a step. In a signal's handler, `handled` is the command that received it.
 * @typedef {{ owner: Owner, kind: string, handle: api.JobsWorkerHandle, token: bigint,
 *   routine?: import('../workflows/workflow_routine.js').Routine, step?: aspen.StepContext, inStep?: boolean,
 *   handled?: import('../workflows/workflow_command.js').Command }} Handling
 */

/** The attempt whose handler is running, so that the engine knows who waits for a job. */
const handlers = {
  getStore: () => currentOrigin()?.job,
  /** @type {<T>(job: Handling, work: () => T) => T} */
  run: (job, work) => under({ ...currentOrigin(), job }, work),
};

class PermanentError extends Error {
  name = 'PermanentError';
}

/** @type {(error: unknown) => boolean} */
const forbidsRetry = (error) => error instanceof PermanentError || isPermanent(error);

/** @type {(value: unknown) => [data: Uint8Array, json: boolean]} */
function encodeValue(value) {
  const [data, encoding] = encode(value);
  return [data, encoding === api.ENCODING_JSON];
}

/** @type {(value: api.JobsValue) => unknown} */
const decodeValue = ({ data, json }) => decode({ data, encoding: json ? api.ENCODING_JSON : api.ENCODING_RAW });

/** @type {(unixMs: bigint) => Date | null} */
const toDate = (unixMs) => (unixMs === 0n ? null : new Date(Number(unixMs)));

/** @type {typeof aspen.currentStep} */
function currentStep() {
  const step = handlers.getStore()?.step;
  if (step) return step;
  throw AspenError.local('INVALID_ARGUMENT', "currentStep() works only in a workflow's step or compensation");
}

/** @implements {aspen.JobAttempt} */
class Attempt {
  #handle;
  #token;
  #controller;

  /**
   * @param {api.JobsWorkerHandle} handle
   * @param {api.JobsRequest} request
   * @param {AbortController} controller
   */
  constructor(handle, request, controller) {
    this.#handle = handle;
    this.#token = request.token;
    this.#controller = controller;
    this.id = request.id;
    this.attempt = request.attempt;
    this.tick = toDate(request.tickMs);
    this.headers = request.headers;
  }

  get signal() {
    return this.#controller.signal;
  }

  /** @type {aspen.JobAttempt['progress']} */
  progress(percent, note = '') {
    const whole = Math.trunc(Math.min(Math.max(percent, 0), 100)) || 0;
    api.jobsWorkerProgress(this.#handle, this.#token, whole, String(note));
  }

  /** @type {aspen.JobAttempt['log']} */
  log(line) {
    api.jobsWorkerLog(this.#handle, this.#token, String(line));
  }
}

shareClasses({ PermanentError });

module.exports = { Attempt, PermanentError, currentStep, decodeValue, encodeValue, forbidsRetry, handlers };
