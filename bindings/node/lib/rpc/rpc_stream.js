// The caller's end of a streaming call: it reads the reply, and decides how a closed stream ends.
//
// A reader that closes its own stream has left on purpose, so its next read is a quiet end. Any other reader would take
// that for a complete reply, and gets CANCELLED, unless the node's release gives it the quiet end too.
'use strict';

const api = require('../generated/api_gen.js');
const native = /** @type {Record<string, Function>} */ (require('../native.js'));
const { checkSignal } = require('../call.js');
const { AspenError } = require('../error.js');
const { runningFunctions, taskFunctions } = require('../base/call_stack.js');
const { Rules, defaultsOf } = require('../base/defaults.js');
const { invoke } = require('../base/operation.js');
const { ignore } = require('../monitoring/interceptors.js');
const { startCall } = require('./rpc_options.js');

/** @import { CallOptions } from '../index.js' */
/** @import { Owner } from '../base/operation.js' */
/** @import { ReplyMetadata } from './rpc_metadata.js' */
/** @typedef {AsyncGenerator<unknown, void>} Parts */

function cutShort() {
  const error = AspenError.local('CANCELLED', 'the stream was closed before its end was read');
  return Object.assign(error, { applied: 'maybe' });
}

class ReplyStream {
  #owner;
  #signal;
  #metadata;
  /** @type {api.RpcStreamHandle | undefined} */
  #handle;
  /** @type {number | undefined} */
  #openingTag;
  #begun = false;
  #ended = false;
  /** @type {string[] | undefined} the functions that closed it before its end */
  #closers;
  /** @type {Promise<unknown> | undefined} */
  #lastRead;

  /**
   * @param {Owner} owner
   * @param {AbortSignal | undefined} signal
   * @param {ReplyMetadata | undefined} metadata
   */
  constructor(owner, signal, metadata) {
    this.#owner = owner;
    this.#signal = signal;
    this.#metadata = metadata;
  }

  /**
   * @template {unknown[]} Args
   * @param {(node: api.NodeHandle, tag: number, timeoutNs: number, ...args: Args) => Promise<api.RpcStreamHandle>} operation
   * @param {CallOptions} common
   * @param {Args} args
   */
  async open(operation, common, ...args) {
    /** @type {typeof operation} */
    const start = (node, tag, ...rest) => operation(node, (this.#openingTag = tag), ...rest);
    try {
      if (this.#closers !== undefined) throw cutShort();
      return (this.#handle = await startCall(start, this.#owner.handle, common, ...args));
    } catch (error) {
      this.#ended = true;
      throw this.noted(error);
    } finally {
      this.#openingTag = undefined;
    }
  }

  /**
   * Keeps the metadata of the call's error.
   * @param {unknown} error
   */
  noted(error) {
    if (error instanceof AspenError) this.#metadata?.end(error);
    return error;
  }

  /**
   * Requires: the call is open.
   * @type {(read: (body: api.RpcBody) => unknown) => Parts}
   */
  async *parts(read) {
    try {
      this.#checkActive();
      for (let batch = await this.#fetch(); batch.length > 0; batch = await this.#fetch()) {
        for (const part of batch) {
          this.#checkActive();
          yield read(part);
        }
      }
    } catch (error) {
      if (this.endsQuietly(error)) return;
      // A provider has accepted the call, so only that provider can say that it had no effect.
      if (error instanceof AspenError && !['BAD_REQUEST', 'UNAVAILABLE'].includes(error.code)) error.applied = 'maybe';
      throw this.noted(error);
    } finally {
      this.#ended = true;
      this.release();
    }
  }

  /**
   * Makes the reads of `parts` follow the rule above, and its `return` close the stream.
   * @type {(parts: Parts, onReturn?: () => void) => Parts}
   */
  guard(parts, onReturn) {
    const [resume, leave] = [parts.next.bind(parts), parts.return.bind(parts)];
    parts.next = () => {
      if (this.#closers === undefined) return (this.#lastRead = resume());
      const own = runningFunctions().some((reader) => this.#closers?.includes(reader));
      return leave().then((end) => {
        const error = cutShort();
        return own || this.endsQuietly(error) ? end : Promise.reject(error);
      });
    };
    parts.return = (value) => {
      this.close();
      onReturn?.();
      return leave(value);
    };
    return parts;
  }

  /**
   * Whether a reader that has not closed the stream itself takes `error` for the end.
   * @param {unknown} error
   */
  endsQuietly(error) {
    const byClose = error instanceof AspenError && error.code === 'CANCELLED' && !this.#signal?.aborted;
    if (this.#closers === undefined || !byClose) return false;
    const { release } = this.#owner;
    if (this.#metadata === undefined) {  // no program of 0.3 has that option
      new Rules('a call', {}, release).conflict('closedStream', 'another task closed its stream, and in release 0.3 the reader then ended without an error', '0.3');
    }
    return defaultsOf(release).closedStream === 'end';
  }

  close() {
    if (!this.#ended) this.#closers ??= taskFunctions();
    this.#lastRead?.catch(ignore);  // the program may have given it up
    this.release();
  }

  /** Cancels the call, unless it has ended. */
  release() {
    if (this.#openingTag !== undefined) native.cancel(this.#openingTag);
    if (this.#handle !== undefined) api.rpcStreamClose(this.#handle);
  }

  #checkActive() {
    checkSignal(this.#signal);
    if (this.#closers !== undefined) throw cutShort();
  }

  /** An empty batch is the end. */
  async #fetch() {
    const handle = /** @type {api.RpcStreamHandle} */ (this.#handle);
    const options = { signal: this.#signal };
    if (this.#metadata && !this.#begun) this.#metadata.begin(await invoke(api.rpcStreamMetadata, handle, options, false));
    this.#begun = true;
    const batch = await invoke(api.rpcStreamNext, handle, options);
    if (this.#owner.closed) throw AspenError.local('SHUTDOWN', 'the node is closed');
    this.#checkActive();
    if (this.#metadata && batch.length === 0) this.#metadata.end(await invoke(api.rpcStreamMetadata, handle, options, true));
    return batch;
  }
}

/** @type {WeakMap<AbortSignal, Set<WeakRef<ReplyStream>>>} one listener for each signal, since Node.js warns of many */
const watched = new WeakMap();

/** @type {(signal: AbortSignal) => Set<WeakRef<ReplyStream>>} */
function watch(signal) {
  /** @type {Set<WeakRef<ReplyStream>>} */
  const streams = new Set();
  watched.set(signal, streams);
  signal.addEventListener('abort', () => streams.forEach((stream) => stream.deref()?.release()), { once: true });
  return streams;
}

/**
 * Lets `signal` cancel the call between two reads too, until the result is called. The garbage collector can still
 * close a stream that was dropped.
 * @type {(stream: ReplyStream, signal: AbortSignal | undefined) => () => void}
 */
function releaseAtAbort(stream, signal) {
  if (signal === undefined) return ignore;
  const [streams, reference] = [watched.get(signal) ?? watch(signal), new WeakRef(stream)];
  streams.add(reference);
  return () => streams.delete(reference);
}

module.exports = { ReplyStream, releaseAtAbort };
