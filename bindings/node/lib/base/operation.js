// Runs the generated operations (api_gen.js) with a caller's options.
'use strict';

const { checkOptions, run, text, timeoutNanoseconds } = require('../call.js');
const { isSignal } = require('./realm.js');

/** @import { CallOptions, Interceptor } from '../index.js' */

/**
 * The node that a handle belongs to. Holding it keeps the garbage collector from closing the node.
 * Only the owner of a named store has `node`.
 * @typedef {{ handle: import('../generated/api_gen.js').NodeHandle, closed: boolean, hostsDaemons?: boolean, node?: Owner,
 *   closers?: Set<() => void>, interceptors?: readonly Interceptor[] | undefined, release?: string | undefined }} Owner
 */

/**
 * Checks that `options` has only `timeoutMs`, `signal` and `names`, so that a misspelt option is not ignored.
 * @template {CallOptions} T
 * @param {T | undefined} options
 * @param {string[]} names
 * @returns {Partial<T>}
 */
function knownOptions(options, ...names) {
  const given = checkOptions(options);
  if (isSignal(given)) throw new TypeError('pass the signal as an option: { signal }');
  for (const name of Object.keys(given)) {
    if (name === 'timeoutMs' || name === 'signal' || names.includes(name)) continue;
    const known = [...names, 'timeoutMs', 'signal'].join(', ');
    throw new TypeError(`unknown option ${JSON.stringify(name)}; the options are ${known}`);
  }
  return given;
}

/**
 * Submits the operation before it returns, so operations keep the order of the calls.
 * @template Handle, Result
 * @template {unknown[]} Args
 * @param {(handle: Handle, tag: number, timeoutNs: number, ...args: Args) => Promise<Result>} operation
 * @param {Handle} handle
 * @param {CallOptions | undefined} options
 * @param {Args} args
 * @returns {Promise<Result>}
 */
function invoke(operation, handle, options, ...args) {
  const { timeoutMs, signal } = knownOptions(options);
  const timeoutNs = timeoutNanoseconds(handle, timeoutMs);
  return run((/** @type {number} */ tag) => operation(handle, tag, timeoutNs, ...args), signal);
}

/** @type {(version?: unknown, what?: string) => number} */
function kindVersion(version = 0, what = 'version') {
  if (typeof version !== 'number') throw new TypeError(`${what} must be a number`);
  if (version !== version >>> 0) throw new RangeError(`${what} is ${version}; it must be whole, from 0 to 2^32-1`);
  return version;
}

/**
 * @param {unknown} tags
 * @returns {string[]}
 */
function tagList(tags = []) {
  if (!Array.isArray(tags)) throw new TypeError('tags must be an array of strings');
  return Array.from(tags, (tag) => text(tag, 'a tag'));
}

/** @param {readonly string[]} [names] */
function prefixList(names = []) {
  if (!Array.isArray(names)) throw new TypeError('names must be an array of strings');
  return Array.from(names, (prefix) => text(prefix, 'a prefix in names'));
}

/**
 * @param {Readonly<Record<string, string>>} [headers]
 * @returns {string[]} names and values, alternating
 */
function headerList(headers) {
  if (headers === undefined) return [];
  if (Object.prototype.toString.call(headers) !== '[object Object]') {
    throw new TypeError('headers must be a plain object with string values');
  }
  return Object.entries(headers).flatMap(([name, value]) => [text(name, 'a header name'), text(value, `header ${name}`)]);
}

module.exports = { headerList, invoke, kindVersion, knownOptions, prefixList, tagList };
