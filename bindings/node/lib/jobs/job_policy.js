// A step's policy, which the engine takes as the options of a child, and a worker's policy for its steps.
'use strict';

const named = require('../generated/named_gen.js');
const { checkOptions, nanoseconds } = require('../call.js');

/** @import * as aspen from '../index.js' */

const FOR_EVER_NS = 2 ** 62;

/** @type {(given: aspen.StepPolicy) => { policy: named.JobsChildOptions, graceNs: number }} */
function stepPolicy(given) {
  const { attemptsMax, backoffMs, timeoutMs, cancelGraceMs, ...others } = checkOptions(given);
  const [unknown] = Object.keys(others);
  if (unknown) {
    throw new TypeError(`unknown option "${unknown}"; a policy has attemptsMax, backoffMs, timeoutMs and cancelGraceMs`);
  }
  nanoseconds(timeoutMs, 'timeoutMs');
  const special = cancelGraceMs === 0 ? 1 : cancelGraceMs === Infinity && FOR_EVER_NS;
  return {
    policy: named.jobsChildOptions({ attemptsMax, backoffMs, attemptTimeoutMs: timeoutMs }),
    graceNs: special || nanoseconds(cancelGraceMs, 'cancelGraceMs'),
  };
}

/** @param {aspen.WorkflowOptions['stepPolicy']} given */
function workerPolicy(given) {
  if (given === undefined || typeof given === 'string') return { stepPolicy: given };
  const { policy: [, , stepAttemptsMax, stepBackoffMs, stepTimeoutMs], graceNs } = stepPolicy(given);
  return { stepPolicy: 'retry', stepAttemptsMax, stepBackoffMs, stepTimeoutMs, stepCancelGraceMs: graceNs };
}

module.exports = { stepPolicy, workerPolicy };
