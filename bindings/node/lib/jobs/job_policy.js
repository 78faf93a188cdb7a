// A step's policy, which the engine takes as the options of a child.
'use strict';

const named = require('../generated/named_gen.js');
const { checkOptions, nanoseconds } = require('../call.js');

/** @import * as aspen from '../index.js' */

/** @type {(given: aspen.StepPolicy) => named.JobsChildOptions} */
function stepPolicy(given) {
  const { attemptsMax, backoffMs, timeoutMs, ...others } = checkOptions(given);
  const [unknown] = Object.keys(others);
  if (unknown) throw new TypeError(`unknown option "${unknown}"; a policy has attemptsMax, backoffMs and timeoutMs`);
  nanoseconds(timeoutMs, 'timeoutMs');
  return named.jobsChildOptions({ attemptsMax, backoffMs, attemptTimeoutMs: timeoutMs });
}

module.exports = { stepPolicy };
