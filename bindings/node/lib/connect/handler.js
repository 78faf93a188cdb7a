// Runs a Connect method's implementation as an aspen handler.
'use strict';

const { create } = require('@bufbuild/protobuf');
const { Code, ConnectError, createContextKey, createContextValues } = require('@connectrpc/connect');
const { invokeUnaryImplementation, transformInvokeImplementation } = require('@connectrpc/connect/protocol');
const { isStream } = require('../rpc/rpc.js');
const { RetryElsewhere } = require('../rpc/rpc_handler.js');
const { onlyMessage, wireOf } = require('./messages.js');
const { toConnectError, toHeaders, toMetadata, toStatusError, toTrailers } = require('./metadata.js');

/** @import { Message } from '@bufbuild/protobuf' */
/** @import { ContextKey, HandlerContext, MethodImplSpec } from '@connectrpc/connect' */
/** @import * as aspen from '../index.js' */
/** @import { CallContext } from '../rpc/rpc_context.js' */
/** @import { Call, ServerOptions } from './index.js' */
/** @import { Wire } from './messages.js' */

const LAST_MOMENT_MS = 50;  // the caller's own timer may cancel the call just before its deadline
const ENDED = new DOMException('the call has ended', 'AbortError');

/** @type {ContextKey<Call | undefined>} */
const callKey = createContextKey(undefined, { description: 'the aspen call' });

/** One call: its Connect context, and the metadata of its reply. */
class Exchange {
  #call;
  #target;
  #options;
  #controller = new AbortController();
  #header = new Headers();
  #trailer = new Headers();
  #begun = false;
  #cancel = () => this.#controller.abort(this.#call.timeLeftMs < LAST_MOMENT_MS
    ? new ConnectError('the operation timed out', Code.DeadlineExceeded)
    : new ConnectError('the call was cancelled', Code.Canceled));
  #shutDown = () => this.#controller.abort(this.#options.shutdownSignal?.reason);

  /**
   * @param {aspen.CallContext} call
   * @param {string} target
   * @param {Partial<ServerOptions>} options
   */
  constructor(call, target, options) {
    this.#call = call;
    this.#target = target;
    this.#options = options;
  }

  /** @type {(spec: MethodImplSpec, wire: Wire) => HandlerContext} */
  start({ method }, { url }) {
    const call = this.#call;
    const { contextValues = createContextValues, maxTimeoutMs = Infinity, shutdownSignal } = this.#options;
    const timeoutMs = () => (call.timeLeftMs === Infinity ? undefined : Math.ceil(call.timeLeftMs));
    if ((timeoutMs() ?? 0) > maxTimeoutMs) {
      throw new ConnectError(`the timeout is over the server's limit of ${maxTimeoutMs} ms`, Code.InvalidArgument);
    }
    /** @type {CallContext} */ (call)._onAbort(this.#cancel);
    if (shutdownSignal?.aborted) this.#shutDown();
    shutdownSignal?.addEventListener('abort', this.#shutDown);
    return {
      method, service: method.parent, url, timeoutMs, protocolName: 'grpc', requestMethod: 'POST',
      signal: this.#controller.signal, values: withCall(contextValues(call), call),
      requestHeader: toMetadata(call.headers), responseHeader: this.#header, responseTrailer: this.#trailer,
    };
  }

  /** As in Connect, the headers go out with the first message, or at the end. */
  sendHeaders() {
    if (this.#begun) return;
    this.#begun = true;
    const headers = toHeaders(this.#header);
    if (headers) this.#call.sendHeaders(headers);
  }

  finish() {
    this.sendHeaders();
    const trailers = toTrailers(this.#trailer, this.#target);
    if (trailers) this.#call.setTrailers(trailers);
  }

  /**
   * Returns the error for the aspen handler to throw.
   * @param {unknown} thrown
   */
  fail(thrown) {
    this.end(thrown);
    if (thrown instanceof RetryElsewhere) return thrown;
    try {
      const status = toStatusError(thrown, this.#trailer);
      this.finish();
      return status;
    } catch (invalidMetadata) {
      return toStatusError(invalidMetadata, new Headers());
    }
  }

  /** @param {unknown} [reason] */
  end(reason = ENDED) {
    this.#options.shutdownSignal?.removeEventListener('abort', this.#shutDown);
    this.#controller.abort(reason);
  }
}

/**
 * Adds the call without changing `values`, which the program may share between calls.
 * @type {(values: HandlerContext['values'], call: Call) => HandlerContext['values']}
 */
const withCall = (values, call) => ({
  get: (key) => (key.id === callKey.id ? /** @type {any} */ (call) : values.get(key)),
  set(key, value) {
    values.set(key, value);
    return this;
  },
  delete(key) {
    values.delete(key);
    return this;
  },
});

/** @type {(request: unknown, wire: Wire) => AsyncGenerator<Message>} */
async function* requestMessages(request, wire) {
  try {
    for await (const part of isStream(request) ? request : [request]) yield wire.input.parse(part);
  } catch (error) {
    throw toConnectError(error);
  }
}

/** @type {(spec: MethodImplSpec, options: Partial<ServerOptions>) => aspen.Handler} */
function toHandler(spec, options) {
  const wire = wireOf(spec.method, options);
  const { interceptors = [] } = options;
  const streams = spec.kind === 'server_streaming' || spec.kind === 'bidi_streaming';

  /** @type {(request: unknown, context: HandlerContext) => AsyncIterable<Message>} */
  const replies = (request, context) => transformInvokeImplementation(spec, context, interceptors)(requestMessages(request, wire));

  /** @type {(request: unknown, exchange: Exchange) => AsyncGenerator<Uint8Array>} */
  async function* replyInParts(request, exchange) {
    try {
      for await (const message of replies(request, exchange.start(spec, wire))) {
        exchange.sendHeaders();
        yield wire.output.serialize(message);
      }
      exchange.finish();
    } catch (error) {
      throw exchange.fail(error);
    } finally {
      exchange.end();
    }
  }

  /** @type {(request: unknown, exchange: Exchange) => Promise<Uint8Array>} */
  async function reply(request, exchange) {
    try {
      const context = exchange.start(spec, wire);
      const body = wire.output.serialize(await (spec.kind === 'unary' && !isStream(request)
        ? invokeUnaryImplementation(spec, context, wire.input.parse(request), interceptors)
        : onlyMessage(replies(request, context), 'reply')));
      exchange.finish();
      exchange.end();
      return body;
    } catch (error) {
      throw exchange.fail(error);
    }
  }

  return (request, call) => (streams && call.streamsReply ? replyInParts : reply)(request, new Exchange(call, wire.target, options));
}

/**
 * Runs a unary method on behalf of another call, without interceptors and without an effect on that call's reply.
 * @type {(spec: MethodImplSpec) => (request: Record<string, unknown>, call: aspen.CallContext) => Promise<Message>}
 */
const toLocalCall = (spec) => async (request, call) => {
  const wire = wireOf(spec.method, {});
  const exchange = new Exchange(call, wire.target, {});
  try {
    const message = create(spec.method.input, request);
    return await invokeUnaryImplementation(/** @type {any} */ (spec), exchange.start(spec, wire), message, []);
  } finally {
    exchange.end();
  }
};

module.exports = { callKey, toHandler, toLocalCall };
