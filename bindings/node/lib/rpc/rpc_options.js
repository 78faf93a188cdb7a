// The options of an RPC call, and the trace context that a handler's own calls pass on.
'use strict';

const { OwnStorage } = require('../base/storages.js');
const named = require('../generated/named_gen.js');
const { checkOptions, run, timeoutNanoseconds } = require('../call.js');
const { headerList, knownOptions } = require('../base/operation.js');
const { ReplyMetadata } = require('./rpc_metadata.js');
const { underParent } = require('./rpc_nested.js');
const { isSignal } = require('../base/realm.js');

/** @import { NodeHandle } from '../generated/api_gen.js' */
/** @import { CallOptions, RpcOptions } from '../index.js' */

const NAMES = [...named.RPC_CALL_OPTIONS, 'returns', 'metadata'];
const NO_DEADLINE_NS = 2 ** 63 - 1024;  // the largest number within 63 bits, which the engine takes for no limit

/** @type {import('node:async_hooks').AsyncLocalStorage<Record<string, string> | undefined>} */
const trace = new OwnStorage();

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

/** @type {(options: RpcOptions) => RpcOptions} */
function withTrace(options) {
  const inherited = trace.getStore();
  if (!inherited || options.headers?.traceparent !== undefined) return options;
  headerList(options.headers); // spreading would hide a wrong type
  return Object.create(options, { headers: { value: { ...inherited, ...options.headers } } });
}

/** @typedef {{ common: CallOptions, rest: named.RpcCallOptions, metadata?: ReplyMetadata | undefined }} CheckedOptions */

/** @type {(options: RpcOptions | undefined) => CheckedOptions} */
function convert(options) {
  const given = knownOptions(options, ...NAMES);
  const { metadata } = given;
  if (metadata !== undefined && !(metadata instanceof ReplyMetadata)) {
    throw new TypeError('metadata must be a ReplyMetadata, which the call fills; the option for a request is headers');
  }
  metadata?.clear();
  return {
    metadata,
    common: underParent({ timeoutMs: given.timeoutMs, signal: given.signal }),
    rest: named.rpcCallOptions(withTrace(given)),
  };
}

const PLAIN = convert({}).rest;

/** @type {typeof convert} */
function callOptions(options) {
  const common = checkOptions(options);
  const plain = trace.getStore() === undefined && !isSignal(common)
    && Object.keys(common).every((name) => name === 'timeoutMs' || name === 'signal');
  return plain ? { common: underParent(common), rest: PLAIN } : convert(options);
}

/**
 * Like `invoke`, for checked options. A call may have `timeoutMs: Infinity`.
 * @template Result
 * @template {unknown[]} Args
 * @param {(handle: NodeHandle, tag: number, timeoutNs: number, ...args: Args) => Promise<Result>} operation
 * @param {NodeHandle} handle
 * @param {CallOptions} common
 * @param {Args} args
 * @returns {Promise<Result>}
 */
function startCall(operation, handle, { timeoutMs, signal }, ...args) {
  const timeoutNs = timeoutMs === Infinity ? NO_DEADLINE_NS : timeoutNanoseconds(handle, timeoutMs);
  return run((/** @type {number} */ tag) => operation(handle, tag, timeoutNs, ...args), signal);
}

/** @type {(handle: NodeHandle, common: CallOptions) => number} the limit of a whole stream; 0: none */
const durationOf = (handle, { timeoutMs }) => (timeoutMs === Infinity ? 0 : timeoutNanoseconds(handle, timeoutMs));

module.exports = { callOptions, durationOf, startCall, traced };
