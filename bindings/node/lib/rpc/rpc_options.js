// The options of an RPC call, and the trace context that a handler's own calls pass on.
'use strict';

const { AsyncLocalStorage } = require('node:async_hooks');
const named = require('../generated/named_gen.js');
const { checkOptions } = require('../call.js');
const { headerList, knownOptions } = require('../base/operation.js');
const { underParent } = require('./rpc_nested.js');
const { isSignal } = require('../base/realm.js');

/** @import { CallOptions, RpcOptions } from '../index.js' */

const NAMES = [...named.RPC_CALL_OPTIONS, 'returns'];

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

/** @type {(options: RpcOptions) => RpcOptions} */
function withTrace(options) {
  const inherited = trace.getStore();
  if (!inherited || options.headers?.traceparent !== undefined) return options;
  headerList(options.headers); // spreading would hide a wrong type
  return Object.create(options, { headers: { value: { ...inherited, ...options.headers } } });
}

/** @typedef {{ common: CallOptions, rest: named.RpcCallOptions }} CheckedOptions */

/** @type {(options: RpcOptions | undefined) => CheckedOptions} */
function convert(options) {
  const given = knownOptions(options, ...NAMES);
  return {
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

module.exports = { callOptions, traced };
