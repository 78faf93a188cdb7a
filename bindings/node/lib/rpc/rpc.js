// The caller's side of RPC, and the encoding of bodies. See types/rpc.d.ts.
'use strict';

const { AsyncResource } = require('node:async_hooks');
const { Readable } = require('node:stream');
const { isGeneratorObject } = require('node:util/types');
const api = require('../generated/api_gen.js');
const { checkSignal, nanoseconds, text } = require('../call.js');
const { AspenError } = require('../error.js');
const { ending, ignore, outgoing, streaming } = require('../monitoring/interceptors.js');
const { parse } = require('../payload/json_reader.js');
const { toJson } = require('../payload/json_writer.js');
const { invoke } = require('../base/operation.js');
const { rawBytes, replyReader } = require('../payload/payload.js');
const { callOptions } = require('./rpc_options.js');

/** @import * as aspen from '../index.js' */
/** @import { CallOptions, ServiceInfo } from '../index.js' */
/** @import { End } from '../monitoring/interceptors.js' */
/** @import { Owner } from '../base/operation.js' */

/** @type {(value: unknown) => [data: Uint8Array, encoding: number]} */
function encode(value) {
  const raw = rawBytes(value);
  return raw ? [raw, api.ENCODING_RAW] : [Buffer.from(toJson(value ?? null)), api.ENCODING_JSON];
}

/** @type {(body: api.RpcBody) => unknown} */
function decode({ data, encoding }) {
  return encoding === api.ENCODING_JSON ? parse(data) : data;
}

/**
 * With the option `returns`, the decoder is asynchronous.
 * @type {(options: aspen.RpcOptions | undefined) => typeof decode}
 */
function replyDecoder(options) {
  if (options?.returns === undefined) return decode;
  const read = replyReader(options.returns);
  return ({ data, encoding }) => read(data, encoding === api.ENCODING_JSON);
}

/** @type {(value: unknown) => value is AsyncIterable<unknown> | Generator} */
const isStream = (value) => typeof value === 'object' && value !== null
  && (Symbol.asyncIterator in value || isGeneratorObject(value));

/** @type {(owner: Owner, target: string, request: unknown, options?: aspen.RpcOptions) => Promise<unknown>} */
async function call(owner, target, request, options) {
  if (isStream(request)) return upload(open(owner, target, false, options), request);
  const { common, rest } = callOptions(options);
  const body = encode(request);
  const read = replyDecoder(options);
  return read(await invoke(api.rpcCall, owner.handle, common, text(target, 'target'), ...body, 0, ...rest));
}

/** @type {(owner: Owner, target: string, request: unknown, options?: aspen.RpcOptions) => AsyncGenerator<unknown>} */
function callStream(owner, target, request, options) {
  if (isStream(request)) throw new TypeError('the request is a stream; use callDuplex to stream in both directions');
  const { common, rest } = callOptions(options);
  const [data, encoding] = encode(request);
  const read = replyDecoder(options);
  const copy = Buffer.from(data);  // the call starts only at the first read
  const name = text(target, 'target');
  const durationNs = nanoseconds(common.timeoutMs, 'timeoutMs');
  /** @param {typeof rest} final */
  async function* parts(final) {
    const stream = await invoke(api.rpcCallStream, owner.handle, common, name, copy, encoding, durationNs, ...final);
    yield* readReply(owner, stream, common.signal, read);
  }
  if (owner.interceptors === undefined) return parts(rest);
  const begin = AsyncResource.bind(  // to the caller's context, not the first reader's
    () => streaming(owner, name, options, (final, end) => ending(parts(callOptions(final).rest), end)));
  return (async function* () { yield* await begin(); })();
}

/** @type {(owner: Owner, target: string, options?: aspen.RpcOptions) => Promise<Duplex>} */
async function callDuplex(owner, target, options) {
  if (owner.interceptors === undefined) return open(owner, target, true, options);
  return streaming(owner, target, options, (final, end) => open(owner, target, true, final, end));
}

/** @type {(owner: Owner, target: string, duplex: boolean, options?: aspen.RpcOptions, end?: End) => Promise<Duplex>} */
async function open(owner, target, duplex, options, end) {
  const { common, rest } = callOptions(options);
  const durationNs = nanoseconds(common.timeoutMs, 'timeoutMs');
  const read = replyDecoder(options);
  const stream = await invoke(api.rpcOpen, owner.handle, common, text(target, 'target'), duplex, durationNs, ...rest);
  return new Duplex(owner, stream, common.signal, read, end);
}

/** @implements {aspen.Duplex} */
class Duplex {
  #stream;
  #signal;
  #parts;
  #end;
  #abort = () => this.close();

  /**
   * @param {Owner} owner
   * @param {api.RpcStreamHandle} stream
   * @param {AbortSignal | undefined} signal
   * @param {typeof decode} read
   * @param {End} [end]
   */
  constructor(owner, stream, signal, read, end) {
    this.#end = end;
    this.#stream = stream;
    this.#signal = signal;
    this.#parts = this.#read(owner, read);
    if (signal?.aborted) this.close();
    else signal?.addEventListener('abort', this.#abort);
  }

  /** @type {(owner: Owner, read: typeof decode) => AsyncGenerator<unknown, void>} */
  async *#read(owner, read) {
    try {
      const parts = readReply(owner, this.#stream, this.#signal, read);
      yield* this.#end ? ending(parts, this.#end) : parts;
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
    this.#end?.().catch(ignore);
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

/**
 * @type {(owner: Owner, stream: api.RpcStreamHandle, signal: AbortSignal | undefined, read: typeof decode)
 *   => AsyncGenerator<unknown, void>}
 */
const readReply = (owner, stream, signal, read) =>
  readParts(owner, () => invoke(api.rpcStreamNext, stream, { signal }), () => api.rpcStreamClose(stream), signal, read);

/**
 * @type {(owner: Owner, next: () => Promise<api.RpcBody[]>, close: () => void, signal?: AbortSignal,
 *   read?: typeof decode) => AsyncGenerator<unknown, void>}
 */
async function* readParts(owner, next, close, signal, read = decode) {
  try {
    for (;;) {
      const parts = await next();
      // A reply that was cut short must not look complete.
      if (owner.closed) throw AspenError.local('SHUTDOWN', 'the node is closed');
      checkSignal(signal);
      if (parts.length === 0) return;
      for (const part of parts) {
        checkSignal(signal);
        yield read(part);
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

module.exports = {
  call: outgoing('call', call), callDuplex, callStream, decode, encode, isStream, readParts, replyDecoder, services,
};
