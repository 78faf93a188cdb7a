// Counters, sequences and rate limiters. See types/number.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { text } = require('../call.js');
const { invoke, knownOptions } = require('../base/operation.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

/** @type {(value: number, what: string) => number} */
function positive(value, what) {
  if (Number.isInteger(value) && value >= 1 && value < 2 ** 32) return value;
  throw new RangeError(`${what} must be a whole number from 1 to 2^32-1`);
}

/** @type {(value: number | bigint, what: string) => bigint} */
function integer(value, what) {
  if (typeof value === 'bigint' || Number.isSafeInteger(value)) return BigInt(value);
  throw new TypeError(`${what} must be a bigint or a safe integer`);
}

/** @type {(owner: Owner, name: string) => aspen.Counter} */
function counter(owner, name) {
  return {
    name: text(name, 'name'),
    async add(delta = 1n, options = undefined) {
      return (await invoke(api.counterAdd, owner.handle, options, name, integer(delta, 'delta'))).value;
    },
    async get(options) {
      return (await invoke(api.counterGet, owner.handle, options, name)).value;
    },
    async set(value, options) {
      await invoke(api.counterSet, owner.handle, options, name, integer(value, 'value'));
    },
    async delete(options) {
      await invoke(api.counterDelete, owner.handle, options, name);
    },
  };
}

/** @type {(owner: Owner, name: string, options?: aspen.SequenceOptions) => aspen.Sequence} */
function sequence(owner, name, settings) {
  const { block, ...defaults } = knownOptions(settings, 'block');
  const size = block === undefined ? 0 : positive(block, 'block');
  return {
    name: text(name, 'name'),
    async next(options = defaults) {
      return (await invoke(api.sequenceNext, owner.handle, options, name, size)).value;
    },
    async reserve(count, options = defaults) {
      return (await invoke(api.sequenceReserve, owner.handle, options, name, positive(count, 'count'))).value;
    },
  };
}

/** @type {(owner: Owner, name: string, rate: number, options?: aspen.RateLimiterOptions) => aspen.RateLimiter} */
function rateLimiter(owner, name, rate, settings) {
  const { burst, ...defaults } = knownOptions(settings, 'burst');
  if (!(rate >= 1e-9 && rate <= 1e9)) throw new RangeError('rate must be 1e-9 to 1e9 tokens per second');
  const size = burst === undefined ? 0 : positive(burst, 'burst');
  /** @type {(options?: aspen.TokenOptions) => [aspen.CallOptions, string, number, number, number]} */
  const request = (options) => {
    const { count = 1, ...call } = knownOptions(options, 'count');
    return [{ ...defaults, ...call }, name, Math.round(1e9 / rate), positive(count, 'count'), size];
  };
  return {
    name: text(name, 'name'),
    async acquire(options) {
      await invoke(api.rateLimiterAcquire, owner.handle, ...request(options));
    },
    async tryAcquire(options) {
      return (await invoke(api.rateLimiterTry, owner.handle, ...request(options))).allowed;
    },
  };
}

module.exports = { counter, positive, rateLimiter, sequence };
