// The caller's side of RPC, and the encoding of bodies. See types/rpc.d.ts.
'use strict';

const { isAnyArrayBuffer } = require('node:util/types');
const api = require('./api_gen.js');
const { checkSignal, nanoseconds, text } = require('./call.js');
const { AspenError } = require('./error.js');
const { invoke, knownOptions } = require('./operation.js');

/** @import { CallOptions, ServiceInfo } from './index.js' */
/** @import { Owner } from './operation.js' */

/** @type {(key: string, value: unknown) => unknown} */
function refuseNonFinite(_key, value) {
  if (typeof value === 'number' && !Number.isFinite(value)) throw new TypeError(`JSON cannot represent ${value}`);
  return value;
}

/** @type {(value: unknown) => [data: Uint8Array, encoding: number]} */
function encode(value) {
  if (isAnyArrayBuffer(value)) return [new Uint8Array(value), api.ENCODING_RAW];
  if (ArrayBuffer.isView(value)) {
    return [new Uint8Array(value.buffer, value.byteOffset, value.byteLength), api.ENCODING_RAW];
  }
  const json = JSON.stringify(value ?? null, refuseNonFinite);
  if (json === undefined) throw new TypeError(`JSON cannot represent a ${typeof value}`);
  return [Buffer.from(json), api.ENCODING_JSON];
}

/** @type {(body: api.RpcBody) => unknown} */
function decode({ data, encoding }) {
  return encoding === api.ENCODING_JSON ? JSON.parse(data.toString()) : data;
}

/** @type {(owner: Owner, target: string, request: unknown, options?: CallOptions) => Promise<unknown>} */
async function call(owner, target, request, options) {
  return decode(await invoke(api.rpcCall, owner.handle, options, text(target, 'target'), ...encode(request)));
}

/** @type {(owner: Owner, target: string, request: unknown, options?: CallOptions) => AsyncGenerator<unknown, void>} */
function callStream(owner, target, request, options) {
  const [data, encoding] = encode(request);
  // Copied, because the call starts only at the first read.
  return readParts(owner, text(target, 'target'), { data: Buffer.from(data), encoding }, knownOptions(options));
}

/**
 * @param {Owner} owner
 * @param {string} target
 * @param {api.RpcBody} request
 * @param {CallOptions} options
 * @returns {AsyncGenerator<unknown, void>}
 */
async function* readParts(owner, target, { data, encoding }, options) {
  const { timeoutMs, signal } = options;
  const durationNs = nanoseconds(timeoutMs, 'timeoutMs');
  const stream = await invoke(api.rpcCallStream, owner.handle, options, target, data, encoding, durationNs);
  try {
    for (;;) {
      const parts = await invoke(api.rpcStreamNext, stream, { signal });
      // A reply that was cut short must not look complete.
      if (owner.closed) throw AspenError.local('SHUTDOWN', 'the node is closed');
      if (parts.length === 0) return;
      for (const part of parts) {
        checkSignal(signal);
        yield decode(part);
      }
    }
  } catch (error) {
    if (error instanceof AspenError) error.applied = 'maybe';  // a provider has accepted the call
    throw error;
  } finally {
    api.rpcStreamClose(stream);
  }
}

/** @type {(owner: Owner, options?: CallOptions) => Promise<ServiceInfo[]>} */
async function services(owner, options) {
  return invoke(api.rpcServices, owner.handle, options);
}

module.exports = { call, callStream, decode, encode, services };
