// The options of an RPC call, and the trace context that a handler's own calls pass on.
'use strict';

const { AsyncLocalStorage } = require('node:async_hooks');
const api = require('../generated/api_gen.js');
const { checkOptions, count, nanoseconds, text } = require('../call.js');
const { headerList, knownOptions, tagList } = require('../base/operation.js');
const { underParent } = require('./rpc_nested.js');

/** @import { CallOptions, RpcOptions } from '../index.js' */

const NAMES = [
  'headers', 'routing', 'key', 'provider', 'tags', 'idempotencyKey', 'attemptsMax', 'attemptTimeoutMs', 'backoffMs',
  'hedgeAfterMs', 'breakerFailures', 'breakerCooldownMs', 'where', 'returns',
];
const ROUTINGS = new Map([
  ['round_robin', api.ROUTING_ROUND_ROBIN],
  ['least_loaded', api.ROUTING_LEAST_LOADED],
  ['nearest', api.ROUTING_NEAREST],
]);

/** @type {AsyncLocalStorage<Record<string, string> | undefined>} */
const trace = new AsyncLocalStorage();

/**
 * Runs a handler under the trace context in its call's headers. The storage slows every promise down, so it stays off
 * until a traced call arrives.
 * @type {(headers: Readonly<Record<string, string>>, handle: () => void) => void}
 */
function traced({ traceparent, tracestate }, handle) {
  if (traceparent !== undefined) trace.run(tracestate ? { traceparent, tracestate } : { traceparent }, handle);
  else if (trace.getStore() !== undefined) trace.run(undefined, handle);
  else handle();
}

/** @type {(headers: RpcOptions['headers']) => string[]} */
function headersWithTrace(headers) {
  const given = headerList(headers);
  const inherited = trace.getStore();
  return inherited && headers?.traceparent === undefined ? headerList({ ...inherited, ...headers }) : given;
}

/**
 * @typedef {[
 *   string[], number, string, string, string[], string, number, number, number, number, number, number, string,
 * ]} Rest
 * @typedef {{ common: CallOptions, rest: Rest }} CheckedOptions
 */

/** @type {(options: RpcOptions | undefined) => CheckedOptions} */
function convert(options) {
  const given = knownOptions(options, ...NAMES);
  const routing = ROUTINGS.get(given.routing ?? 'round_robin');
  if (routing === undefined) throw new TypeError(`routing must be one of ${[...ROUTINGS.keys()].join(', ')}`);
  return {
    common: underParent({ timeoutMs: given.timeoutMs, signal: given.signal }),
    rest: [
      headersWithTrace(given.headers),
      routing,
      text(given.key ?? '', 'key'),
      text(given.provider ?? '', 'provider'),
      tagList(given.tags),
      text(given.idempotencyKey ?? '', 'idempotencyKey'),
      count(given.attemptsMax, 'attemptsMax') ?? 0,
      nanoseconds(given.attemptTimeoutMs, 'attemptTimeoutMs'),
      nanoseconds(given.backoffMs, 'backoffMs'),
      nanoseconds(given.hedgeAfterMs, 'hedgeAfterMs'),
      count(given.breakerFailures, 'breakerFailures') ?? 0,
      nanoseconds(given.breakerCooldownMs, 'breakerCooldownMs'),
      text(given.where ?? '', 'where'),
    ],
  };
}

const PLAIN = convert({}).rest;

/** @type {typeof convert} */
function callOptions(options) {
  const common = checkOptions(options);
  const plain = trace.getStore() === undefined && !(common instanceof AbortSignal)
    && Object.keys(common).every((name) => name === 'timeoutMs' || name === 'signal');
  return plain ? { common: underParent(common), rest: PLAIN } : convert(options);
}

module.exports = { callOptions, traced };
