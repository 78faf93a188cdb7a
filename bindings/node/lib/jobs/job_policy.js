// The options that jobs, children, steps, schedules and hooks share.
'use strict';

const { checkOptions, count, nanoseconds } = require('../call.js');
const { tagList } = require('../base/operation.js');

/** @import * as aspen from '../index.js' */

const POLICY = ['priority', 'tags', 'attemptsMax', 'backoffMs', 'attemptTimeoutMs', 'retentionMs'];

/** @type {(value: number | undefined, what: string) => number} */
const count32 = (value, what) => Math.min(count(value, what) ?? 0, 2 ** 32 - 1);

/** @type {(options: aspen.JobOptions) => [bigint, string[], number, number, number, number]} */
function policy({ priority = 0, tags, attemptsMax, backoffMs, attemptTimeoutMs, retentionMs }) {
  if (!Number.isSafeInteger(priority)) throw new RangeError('priority must be a whole number from -100 to 100');
  return [
    BigInt(priority), tagList(tags), count32(attemptsMax, 'attemptsMax'),
    backoffMs === 0 ? 1 : nanoseconds(backoffMs, 'backoffMs'),
    nanoseconds(attemptTimeoutMs, 'attemptTimeoutMs'), nanoseconds(retentionMs, 'retentionMs'),
  ];
}

/** @type {(given: aspen.StepPolicy) => ReturnType<typeof policy>} */
function stepPolicy(given) {
  const { attemptsMax, backoffMs, timeoutMs, ...others } = checkOptions(given);
  const [unknown] = Object.keys(others);
  if (unknown) throw new TypeError(`unknown option "${unknown}"; a policy has attemptsMax, backoffMs and timeoutMs`);
  nanoseconds(timeoutMs, 'timeoutMs');
  return policy({ attemptsMax, backoffMs, attemptTimeoutMs: timeoutMs });
}

module.exports = { POLICY, count32, policy, stepPolicy };
