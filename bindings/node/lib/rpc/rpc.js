// The caller's side of RPC, and the encoding of bodies. See types/rpc.d.ts.
'use strict';

const { AsyncResource } = require('node:async_hooks');
const { Readable } = require('node:stream');
const { isGeneratorObject } = require('node:util/types');
const api = require('../generated/api_gen.js');
const { text } = require('../call.js');
const { AspenError } = require('../error.js');
const { ending, ignore, outgoing, streaming } = require('../monitoring/interceptors.js');
const { parse } = require('../payload/json_reader.js');
const { toJson } = require('../payload/json_writer.js');
const { invoke } = require('../base/operation.js');
const { rawBytes, replyReader } = require('../payload/payload.js');
const { callOptions, durationOf, startCall } = require('./rpc_options.js');
const { ReplyStream, releaseAtAbort } = require('./rpc_stream.js');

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
  if (isStream(request)) return upload(open(owner, target, false, options), request, options);
  const { common, rest, metadata } = callOptions(options);
  const body = encode(request);
  const read = replyDecoder(options);
  const name = text(target, 'target');
  if (metadata === undefined) return read(await startCall(api.rpcCall, owner.handle, common, name, ...body, 0, ...rest));
  let reply;
  try {
    reply = await startCall(api.rpcCallWithMetadata, owner.handle, common, name, ...body, 0, ...rest);
  } catch (error) {
    if (error instanceof AspenError) metadata.end(error);
    throw error;
  }
  metadata.end(reply);
  return read(reply);
}

/** @type {(owner: Owner, target: string, request: unknown, options?: aspen.RpcOptions) => AsyncGenerator<unknown>} */
function callStream(owner, target, request, options) {
  if (isStream(request)) throw new TypeError('the request is a stream; use callDuplex to stream in both directions');
  const { common, rest, metadata } = callOptions(options);
  const [data, encoding] = encode(request);
  const read = replyDecoder(options);
  const copy = Buffer.from(data);  // the call starts only at the first read
  const name = text(target, 'target');
  const durationNs = durationOf(owner.handle, common);
  const stream = new ReplyStream(owner, common.signal, metadata);
  /** @param {typeof rest} final */
  async function* parts(final) {
    try {
      await stream.open(api.rpcCallStream, common, name, copy, encoding, durationNs, ...final);
    } catch (error) {
      if (stream.endsQuietly(error)) return;
      throw error;
    }
    const unwatch = releaseAtAbort(stream, common.signal);
    try {
      yield* stream.parts(read);
    } finally {
      unwatch();
    }
  }
  if (owner.interceptors === undefined) return stream.guard(parts(rest));
  const begin = AsyncResource.bind(  // to the caller's context, not the first reader's
    () => streaming(owner, name, options, (final, end) => ending(parts(callOptions(final).rest), end)));
  return stream.guard((async function* () { yield* await begin(); })());
}

/** @type {(owner: Owner, target: string, options?: aspen.RpcOptions) => Promise<Duplex>} */
async function callDuplex(owner, target, options) {
  if (owner.interceptors === undefined) return open(owner, target, true, options);
  return streaming(owner, target, options, (final, end) => open(owner, target, true, final, end));
}

/** @type {(owner: Owner, target: string, duplex: boolean, options?: aspen.RpcOptions, end?: End) => Promise<Duplex>} */
async function open(owner, target, duplex, options, end) {
  const { common, rest, metadata } = callOptions(options);
  const read = replyDecoder(options);
  const stream = new ReplyStream(owner, common.signal, metadata);
  const handle = await stream.open(api.rpcOpen, common, text(target, 'target'), duplex, durationOf(owner.handle, common), ...rest);
  return new Duplex(stream, handle, common.signal, read, end);
}

/** @implements {aspen.Duplex} */
class Duplex {
  #stream;
  #handle;
  #signal;
  #parts;
  #end;
  #release = () => {
    this.#signal?.removeEventListener('abort', this.#release);
    this.#stream.release();
    this.#end?.().catch(ignore);
  };

  /**
   * @param {ReplyStream} stream
   * @param {api.RpcStreamHandle} handle
   * @param {AbortSignal | undefined} signal
   * @param {typeof decode} read
   * @param {End} [end]
   */
  constructor(stream, handle, signal, read, end) {
    this.#end = end;
    this.#stream = stream;
    this.#handle = handle;
    this.#signal = signal;
    this.#parts = stream.guard(this.#read(read), this.#release);
    if (signal?.aborted) this.#release();
    else signal?.addEventListener('abort', this.#release);
  }

  /** @type {(read: typeof decode) => AsyncGenerator<unknown, void>} */
  async *#read(read) {
    try {
      const parts = this.#stream.parts(read);
      yield* this.#end ? ending(parts, this.#end) : parts;
    } finally {
      this.#release();
    }
  }

  /** @type {(part: unknown, options?: CallOptions) => Promise<void>} */
  async send(part, options) {
    try {
      await invoke(api.rpcStreamSend, this.#handle, options, ...encode(part));
    } catch (error) {
      throw this.#stream.noted(error);
    }
  }

  /** @param {CallOptions} [options] */
  async finish(options) {
    return invoke(api.rpcStreamFinish, this.#handle, options);
  }

  next() {
    return this.#parts.next();
  }

  [Symbol.asyncIterator]() {
    return this.#parts;
  }

  close() {
    this.#stream.close();
    this.#release();
  }

  // Not declared: an upload has no reader to tell, and `close` would inspect the stack.
  cancel() {
    this.#release();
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

/**
 * @type {(opening: Promise<Duplex>, parts: AsyncIterable<unknown> | Generator, options?: aspen.RpcOptions)
 *   => Promise<unknown>}
 */
async function upload(opening, parts, options) {
  // Without a listener, an error before the first read would end the process. The read reports it.
  const readable = parts instanceof Readable ? parts.on('error', () => {}) : undefined;
  let duplex;
  try {
    duplex = await opening;
    const reply = duplex.next();
    await Promise.race([reply, sendAll(duplex, parts)]);  // the call ends on time even if `parts` stalls
    const { value } = await reply;
    if (options?.metadata) await duplex.next();  // the end brings the trailers
    return value;
  } finally {
    duplex?.cancel();
    readable?.destroy();
  }
}

/** @type {(owner: Owner, options?: CallOptions) => Promise<ServiceInfo[]>} */
async function services(owner, options) {
  return invoke(api.rpcServices, owner.handle, options);
}

module.exports = {
  call: outgoing('call', call), callDuplex, callStream, decode, encode, isStream, replyDecoder, services,
};
