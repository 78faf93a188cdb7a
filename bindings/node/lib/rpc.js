// The caller's side of RPC, and the encoding of bodies. See types/rpc.d.ts.
'use strict';

const { Readable } = require('node:stream');
const { isAnyArrayBuffer, isGeneratorObject } = require('node:util/types');
const api = require('./api_gen.js');
const { checkSignal, nanoseconds, text } = require('./call.js');
const { AspenError } = require('./error.js');
const { invoke } = require('./operation.js');
const { callOptions } = require('./rpc_options.js');
const { toPlain } = require('./schema.js');

/** @import * as aspen from './index.js' */
/** @import { CallOptions, ServiceInfo } from './index.js' */
/** @import { Owner } from './operation.js' */

/** @type {(this: unknown, key: string, value: unknown) => unknown} */
function toJson(key, value) {
  if (typeof value === 'number' && !Number.isFinite(value)) throw new TypeError(`JSON cannot represent ${value}`);
  return toPlain.call(this, key, value);
}

/** @type {(value: unknown) => [data: Uint8Array, encoding: number]} */
function encode(value) {
  if (isAnyArrayBuffer(value)) return [new Uint8Array(value), api.ENCODING_RAW];
  if (ArrayBuffer.isView(value)) {
    return [new Uint8Array(value.buffer, value.byteOffset, value.byteLength), api.ENCODING_RAW];
  }
  const json = JSON.stringify(value ?? null, toJson);
  if (json === undefined) throw new TypeError(`JSON cannot represent a ${typeof value}`);
  return [Buffer.from(json), api.ENCODING_JSON];
}

/** @type {(body: api.RpcBody) => unknown} */
function decode({ data, encoding }) {
  return encoding === api.ENCODING_JSON ? JSON.parse(data.toString()) : data;
}

/** @type {(value: unknown) => value is AsyncIterable<unknown> | Generator} */
const isStream = (value) => typeof value === 'object' && value !== null
  && (Symbol.asyncIterator in value || isGeneratorObject(value));

/** @type {(owner: Owner, target: string, request: unknown, options?: aspen.RpcOptions) => Promise<unknown>} */
async function call(owner, target, request, options) {
  if (isStream(request)) return upload(open(owner, target, false, options), request);
  const { common, rest } = callOptions(options);
  const body = encode(request);
  return decode(await invoke(api.rpcCall, owner.handle, common, text(target, 'target'), ...body, 0, ...rest));
}

/** @type {(owner: Owner, target: string, request: unknown, options?: aspen.RpcOptions) => AsyncGenerator<unknown>} */
function callStream(owner, target, request, options) {
  if (isStream(request)) throw new TypeError('the request is a stream; use callDuplex to stream in both directions');
  const { common, rest } = callOptions(options);
  const [data, encoding] = encode(request);
  const copy = Buffer.from(data);  // the call starts only at the first read
  const name = text(target, 'target');
  const durationNs = nanoseconds(common.timeoutMs, 'timeoutMs');
  return (async function* () {
    const stream = await invoke(api.rpcCallStream, owner.handle, common, name, copy, encoding, durationNs, ...rest);
    yield* readReply(owner, stream, common.signal);
  })();
}

/** @type {(owner: Owner, target: string, duplex: boolean, options?: aspen.RpcOptions) => Promise<Duplex>} */
async function open(owner, target, duplex, options) {
  const { common, rest } = callOptions(options);
  const durationNs = nanoseconds(common.timeoutMs, 'timeoutMs');
  const stream = await invoke(api.rpcOpen, owner.handle, common, text(target, 'target'), duplex, durationNs, ...rest);
  return new Duplex(owner, stream, common.signal);
}

/** @implements {aspen.Duplex} */
class Duplex {
  #stream;
  #signal;
  #parts;
  #abort = () => this.close();

  /**
   * @param {Owner} owner
   * @param {api.RpcStreamHandle} stream
   * @param {AbortSignal | undefined} signal
   */
  constructor(owner, stream, signal) {
    this.#stream = stream;
    this.#signal = signal;
    this.#parts = this.#read(owner);
    if (signal?.aborted) this.close();
    else signal?.addEventListener('abort', this.#abort);
  }

  /** @param {Owner} owner */
  async *#read(owner) {
    try {
      yield* readReply(owner, this.#stream, this.#signal);
    } finally {
      this.close();
    }
  }

  /** @type {(part: unknown, options?: CallOptions) => Promise<void>} */
  async send(part, options) {
    return invoke(api.rpcStreamSend, this.#stream, options, ...encode(part));
  }

  /** @param {CallOptions} [options] */
  async finish(options) {
    return invoke(api.rpcStreamFinish, this.#stream, options);
  }

  next() {
    return this.#parts.next();
  }

  [Symbol.asyncIterator]() {
    return this.#parts;
  }

  close() {
    this.#signal?.removeEventListener('abort', this.#abort);
    api.rpcStreamClose(this.#stream);
  }

  [Symbol.dispose]() {
    this.close();
  }
}

/** @type {(duplex: Duplex, parts: AsyncIterable<unknown> | Generator) => Promise<void>} */
async function sendAll(duplex, parts) {
  for await (const part of parts) {
    try {
      await duplex.send(part);
    } catch (error) {
      if (error instanceof AspenError && error.code === 'CANCELLED') return;  // answered early, or aborted
      throw error;
    }
  }
  await duplex.finish();
}

/** @type {(opening: Promise<Duplex>, parts: AsyncIterable<unknown> | Generator) => Promise<unknown>} */
async function upload(opening, parts) {
  // Without a listener, an error before the first read would end the process. The read reports it.
  const readable = parts instanceof Readable ? parts.on('error', () => {}) : undefined;
  let duplex;
  try {
    duplex = await opening;
    const reply = duplex.next();
    await Promise.race([reply, sendAll(duplex, parts)]);  // the call ends on time even if `parts` stalls
    return (await reply).value;
  } finally {
    duplex?.close();
    readable?.destroy();
  }
}

/** @type {(owner: Owner, stream: api.RpcStreamHandle, signal?: AbortSignal) => AsyncGenerator<unknown, void>} */
const readReply = (owner, stream, signal) =>
  readParts(owner, () => invoke(api.rpcStreamNext, stream, { signal }), () => api.rpcStreamClose(stream), signal);

/**
 * @type {(owner: Owner, next: () => Promise<api.RpcBody[]>, close: () => void, signal?: AbortSignal)
 *   => AsyncGenerator<unknown, void>}
 */
async function* readParts(owner, next, close, signal) {
  try {
    for (;;) {
      const parts = await next();
      // A reply that was cut short must not look complete.
      if (owner.closed) throw AspenError.local('SHUTDOWN', 'the node is closed');
      checkSignal(signal);
      if (parts.length === 0) return;
      for (const part of parts) {
        checkSignal(signal);
        yield decode(part);
      }
    }
  } catch (error) {
    // A provider has accepted the call, so only that provider can say that it had no effect.
    if (error instanceof AspenError && error.code !== 'BAD_REQUEST') error.applied = 'maybe';
    throw error;
  } finally {
    close();
  }
}

/** @type {(owner: Owner, options?: CallOptions) => Promise<ServiceInfo[]>} */
async function services(owner, options) {
  return invoke(api.rpcServices, owner.handle, options);
}

module.exports = { call, callStream, decode, encode, isStream, open, readParts, services };
