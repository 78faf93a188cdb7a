// The conversions that event logs, folds and models share.
'use strict';

const { isDate } = require('node:util/types');
const { count, uint64 } = require('../call.js');

/** @import * as aspen from '../index.js' */

const UINT32_MAX = 2 ** 32 - 1;
const MS_MAX = 9e12;  // as nanoseconds within 63 bits

/** @type {(value: number | undefined, what: string) => number} */
const count32 = (value, what) => Math.min(count(value, what) ?? 0, UINT32_MAX);

/** @type {(value: aspen.Offset, what: string) => bigint} */
function offset64(value, what) {
  if (typeof value !== 'bigint' && !Number.isSafeInteger(value)) throw new TypeError(`${what} must be a whole number`);
  return uint64(BigInt(value), what) ?? 0n;
}

/** @type {(logId: bigint | number | undefined) => bigint} */
function logId64(logId) {
  if (logId === 0 || logId === 0n) throw new RangeError('logId must be above 0');
  return logId === undefined ? 0n : offset64(logId, 'logId');
}

/** @type {(time: Date | number, what: string) => number} */
function milliseconds(time, what) {
  const ms = isDate(time) ? time.getTime() : time;
  if (typeof ms === 'number' && ms >= 0 && ms <= MS_MAX) return ms;
  throw new RangeError(`${what} must be a Date or milliseconds since 1970`);
}

/**
 * The time is rounded down by more than a double's error, so that a read `since` it includes the record.
 * @type {(record: { offset: bigint, data: Buffer, timeNs: number, logId: bigint }) => aspen.EventRecord}
 */
const toRecord = ({ offset, data, timeNs, logId }) =>
  ({ offset, data, time: new Date(Math.floor(timeNs / 1e6 - 0.001)), logId });

module.exports = { count32, logId64, milliseconds, offset64, toRecord };
