// Runs outgoing operations and handlers under a node's interceptors. See types/interceptors.d.ts.
'use strict';

const { checkOptions } = require('../call.js');
const { headerList } = require('../base/operation.js');
const { isSignal } = require('../base/realm.js');

/** @import { CallOptions, Interceptor, Operation, OutgoingKind } from '../index.js' */
/** @import { Owner } from '../base/operation.js' */
/** @typedef {CallOptions & { headers?: Readonly<Record<string, string>> | undefined }} HeaderOptions */
/** @typedef {Pick<Operation, 'kind' | 'name'> & Partial<Operation>} Details */
/**
 * Takes a streaming call's outcome, the first time, and rejects with the one that the interceptors leave.
 * @typedef {(error?: unknown) => Promise<void>} End
 */

const DEFAULTS = { outgoing: false, peer: '', id: '', attempt: 0, count: 0, replaying: false };

const ignore = () => {};

/** @type {(owner: Owner, interceptors: Interceptor[]) => void} */
function install(owner, interceptors) {
  if (interceptors.some((one) => typeof one !== 'function')) throw new TypeError('an interceptor must be a function');
  if (interceptors.length > 0) owner.interceptors = [...(owner.interceptors ?? []), ...interceptors];
}

/**
 * Calls `run` before it returns, unless an interceptor waits first, so operations keep the order of the calls.
 * @template T
 * @param {readonly Interceptor[]} interceptors
 * @param {Operation} operation
 * @param {() => T | Promise<T>} run
 * @returns {Promise<T>}
 */
async function intercept(interceptors, operation, run, index = 0) {
  if (index === interceptors.length) return run();
  /** @type {Promise<T> | undefined} */
  let outcome;
  await interceptors[index](operation, () => {
    outcome ??= intercept(interceptors, operation, run, index + 1);
    outcome.catch(ignore);  // it is reported below, even if the interceptor never looks
    return outcome;
  });
  if (outcome === undefined) throw new TypeError('an interceptor returned without calling next(); throw to refuse');
  return outcome;
}

/**
 * Runs an outgoing operation. `run` gets the options with the final headers, and whether only interceptors gave any:
 * a cluster that cannot store those leaves them out.
 * @template {HeaderOptions} O
 * @template T
 * @param {Owner} owner
 * @param {{ kind: OutgoingKind, name: string, batch?: unknown }} what
 * @param {O | undefined} options
 * @param {(options: O | undefined, optional: boolean) => Promise<T>} run
 * @returns {Promise<T>}
 */
function sending({ interceptors }, { kind, name, batch }, options, run) {
  // With a bare signal, `run` reports the mistake.
  if (interceptors === undefined || isSignal(options)) return run(options, false);
  checkOptions(options);
  const optional = headerList(options?.headers).length === 0;
  const headers = { ...options?.headers };
  const count = Array.isArray(batch) && batch.length > 1 ? batch.length : 0;
  const operation = Object.freeze({ ...DEFAULTS, kind, name, headers, count, outgoing: true });
  return intercept(interceptors, operation, () => run(/** @type {O} */ ({ ...options, headers }), optional));
}

/**
 * Opens a streaming call, which is under the interceptors until it calls `end`.
 * @template {HeaderOptions} O
 * @template T
 * @param {Owner} owner
 * @param {string} name
 * @param {O | undefined} options
 * @param {(options: O | undefined, end: End) => T | Promise<T>} open
 * @returns {Promise<T>}
 */
function streaming(owner, name, options, open) {
  return new Promise((opened, failed) => {
    /** @type {(error: unknown) => void} */
    let report = ignore;
    /** @type {Promise<unknown>} */
    const outcome = new Promise((resolve) => (report = resolve));
    /** @type {End} */
    const end = (error) => {
      report(error);
      return done;
    };
    /** @type {Promise<void>} */
    const done = sending(owner, { kind: 'call_stream', name }, options, async (final) => {
      opened(await open(final, end));
      const error = await outcome;
      if (error !== undefined) throw error;
    });
    done.catch(failed);
  });
}

/**
 * Reports the end of `parts` to the `end` of a streaming call.
 * @type {(parts: AsyncIterable<unknown>, end: End) => AsyncGenerator<unknown, void>}
 */
async function* ending(parts, end) {
  try {
    yield* parts;
  } catch (error) {
    await end(error);
    throw error;
  } finally {
    await end();
  }
}

/**
 * Puts `operation` under the interceptors of its first argument.
 * @template {HeaderOptions} O
 * @template D, T
 * @param {OutgoingKind} kind
 * @param {(owner: Owner, name: string, data: D, options?: O) => Promise<T>} operation
 * @param {boolean} [many] `data` is a batch
 * @returns {(owner: Owner, name: string, data: D, options?: O) => Promise<T>}
 */
function outgoing(kind, operation, many = false) {
  /** @type {typeof operation} */
  const intercepted = async (owner, name, data, options) =>
    sending(owner, { kind, name, batch: many && data }, options, (final) => operation(owner, name, data, final));
  return (owner, name, data, options) =>
    (owner.interceptors === undefined ? operation(owner, name, data, options) : intercepted(owner, name, data, options));
}

/**
 * Runs a handler. It finds the interceptors' changes in `received.headers`.
 * @template T
 * @param {Owner} owner
 * @param {Details} details
 * @param {{ headers: Readonly<Record<string, string>> }} received
 * @param {() => T | Promise<T>} run
 * @returns {T | Promise<T>}
 */
function handling({ interceptors }, details, received, run) {
  if (interceptors === undefined) return run();
  const headers = { ...received.headers };  // messages of one batch share theirs
  received.headers = headers;
  return intercept(interceptors, Object.freeze({ ...DEFAULTS, ...details, headers }), run);
}

module.exports = { ending, handling, ignore, install, outgoing, sending, streaming };
