// Conversions from users' values to the engine's, for the generated functions of named_gen.js.
'use strict';

const { types } = require('node:util');
const { count, text } = require('../call.js');

/** @type {(value: number | undefined, what: string) => number} */
const count32 = (value, what) => Math.min(count(value, what) ?? 0, 2 ** 32 - 1);

/** @type {(value: number, what: string) => number} */
function positive(value, what) {
  if (!(count(value, what) > 0)) throw new RangeError(`${what} must be at least 1`);
  return value;
}

/** @type {(value: number, what: string) => bigint} */
function signed(value, what) {
  if (!Number.isSafeInteger(value)) throw new RangeError(`${what} must be a whole number`);
  return BigInt(value);
}

/** @type {(items: readonly string[], what: string) => string[]} */
function texts(items, what) {
  if (!Array.isArray(items)) throw new TypeError(`${what} must be an array of strings`);
  return Array.from(items, (item) => text(item, `one of the ${what}`));
}

/** @type {(value: string, what: string, numbers: Map<string, number>) => number} */
function choice(value, what, numbers) {
  const number = numbers.get(value);
  if (number === undefined) throw new TypeError(`${what} must be one of ${[...numbers.keys()].join(', ')}`);
  return number;
}

/** @type {(time: Date | undefined, what: string) => bigint} */
function unixMs(time, what) {
  if (time === undefined) return 0n;
  if (!types.isDate(time) || Number.isNaN(time.getTime())) throw new TypeError(`${what} must be a valid Date`);
  return BigInt(Math.max(time.getTime(), 1));
}

/**
 * Whether a job states rights. An empty list counts.
 * @type {(options: { allow?: unknown, secrets?: unknown, paths?: unknown }) => boolean}
 */
const statesRights = ({ allow, secrets, paths }) => Boolean(allow ?? secrets ?? paths);

module.exports = { choice, count32, positive, signed, statesRights, texts, unixMs };
