// The client's side: a Connect transport that makes aspen calls. See index.d.ts.
'use strict';

const { ConnectError, createContextValues } = require('@connectrpc/connect');
const { runStreamingCall, runUnaryCall } = require('@connectrpc/connect/protocol');
const { ReplyMetadata } = require('../index.js');
const { ignore } = require('../monitoring/interceptors.js');
const { onlyMessage, wireOf } = require('./messages.js');
const { toConnectError, toHeaders, toMetadata } = require('./metadata.js');
const { acceptOptions } = require('./options.js');
const { Routes } = require('./routes.js');

/** @import { DescMethod } from '@bufbuild/protobuf' */
/** @import { ContextValues, StreamRequest, StreamResponse, Transport, UnaryRequest } from '@connectrpc/connect' */
/** @import * as aspen from '../index.js' */
/** @import { TransportOptions } from './index.js' */
/** @import { Wire } from './messages.js' */
/** @typedef {[target: string, options: aspen.RpcOptions, provider?: string]} Route */
/** @typedef {(request: UnaryRequest | StreamRequest, metadata: aspen.ReplyMetadata) => Promise<Route>} RouteOf */

const CALL_OPTIONS = [
  'routing', 'key', 'provider', 'tags', 'where', 'attemptsMax', 'backoffMs', 'breakerFailures', 'breakerCooldownMs',
];
const TIMEOUT_MS_MIN = 0.001;

/** @type {(request: StreamRequest, wire: Wire) => AsyncGenerator<Uint8Array>} */
async function* requestParts(request, wire) {
  try {
    for await (const message of request.message) yield wire.input.serialize(message);
  } catch (error) {
    throw ConnectError.from(error);  // an aspen error of the source is not the call's status
  }
}

/**
 * Sends `parts` while it reads the reply.
 * @type {(call: aspen.Duplex, parts: AsyncIterable<Uint8Array>) => AsyncGenerator<unknown, void>}
 */
async function* exchange(call, parts) {
  /** @type {unknown} */
  let failure;
  const send = async () => {
    for await (const part of parts) {
      if (!await call.send(part).then(() => true, () => false)) return;  // the reader gets the call's end
    }
    await call.finish().catch(ignore);
  };
  send().catch((error) => {
    failure = error;
    call.close();
  });
  try {
    yield* call;
  } catch (error) {
    failure ??= error;
  }
  if (failure !== undefined) throw failure;
}

/** @type {(node: aspen.Node, request: StreamRequest, wire: Wire, route: Promise<Route>) => AsyncGenerator<unknown, void>} */
async function* replyParts(node, request, wire, route) {
  const [target, options, provider] = await route;
  const parts = requestParts(request, wire);
  let hasBegun = false;
  async function* lazily() {
    hasBegun = true;
    yield* parts;
  }
  /** @type {<T>(start: (options: aspen.RpcOptions) => Promise<T>) => Promise<T>} */
  const atProvider = (start) => (provider === undefined ? start(options) : start({ ...options, provider, failFast: true })
    .catch((error) => (error.code === 'UNAVAILABLE' && !hasBegun ? start(options) : Promise.reject(error))));  // it has just stopped
  switch (request.method.methodKind) {
    case 'server_streaming':
      return yield* node.callStream(target, await onlyMessage(parts, 'request'), options);
    case 'client_streaming':
      return void (yield await atProvider((chosen) => node.call(target, lazily(), chosen)));
    default:
      return yield* exchange(await atProvider((chosen) => node.callDuplex(target, chosen)), parts);
  }
}

/**
 * Resolves with the reply's headers. As over HTTP/2, it rejects if no handler has answered, and a handler's error comes
 * from reading the messages.
 * @type {(node: aspen.Node, request: StreamRequest, wire: Wire, routeOf: RouteOf) => Promise<StreamResponse>}
 */
async function sendStream(node, request, wire, routeOf) {
  let begin = ignore;
  const begun = new Promise((resolve) => (begin = () => resolve(undefined)));
  const metadata = new ReplyMetadata(begin);
  const parts = replyParts(node, request, wire, routeOf(request, metadata));
  const first = parts.next();
  await Promise.race([begun, first]).catch((error) => {
    if (error.code !== 'REMOTE_ERROR') throw toConnectError(error);
  });
  const trailer = new Headers();
  async function* messages() {
    try {
      for (let part = await first; !part.done; part = await parts.next()) {
        request.signal.throwIfAborted();
        yield wire.output.parse(part.value);
      }
      toMetadata(metadata.trailers, trailer);
    } catch (error) {
      throw toConnectError(error);
    } finally {
      await parts.return();
    }
  }
  const { service, method } = request;
  return { stream: true, service, method, header: toMetadata(metadata.headers), message: messages(), trailer };
}

/** @type {(node: aspen.Node, request: UnaryRequest, wire: Wire, routeOf: RouteOf) => Promise<any>} */
async function sendUnary(node, request, wire, routeOf) {
  const { service, method } = request;
  const metadata = new ReplyMetadata();
  try {
    const body = wire.input.serialize(request.message);
    const [target, options] = await routeOf(request, metadata);
    const reply = await node.call(target, body, options);
    const [header, trailer] = [toMetadata(metadata.headers), toMetadata(metadata.trailers)];
    return { stream: false, service, method, header, message: wire.output.parse(reply), trailer };
  } catch (error) {
    throw toConnectError(error);
  }
}

/** @type {(node: aspen.Node, options?: TransportOptions) => Transport} */
function createTransport(node, options) {
  const known = acceptOptions(options, ['target', 'defaultTimeoutMs', 'waitForReady', ...CALL_OPTIONS]);
  const chosen = Object.fromEntries(Object.entries(known).filter(([name]) => CALL_OPTIONS.includes(name)));
  const routes = new Routes(node, known);
  const failFast = !known.waitForReady;
  /** @type {WeakMap<DescMethod, Wire>} */
  const wires = new WeakMap();

  /**
   * @param {typeof runUnaryCall | typeof runStreamingCall} run applies the interceptors, the signal and the timeout
   * @param {typeof sendUnary | typeof sendStream} send
   * @returns {(method: DescMethod, signal: AbortSignal | undefined, timeoutMs: number | undefined,
   *   header: ConstructorParameters<typeof Headers>[0], message: unknown, values?: ContextValues) => Promise<any>}
   */
  const caller = (run, send) => async (method, signal, given, header, message, contextValues = createContextValues()) => {
    const wire = wires.get(method) ?? wireOf(method, known);
    wires.set(method, wire);
    const timeoutMs = given === undefined ? known.defaultTimeoutMs : given > 0 ? given : undefined;
    const deadline = performance.now() + (timeoutMs ?? Infinity);  // an interceptor may wait, or call again
    /** @type {RouteOf} */
    const routeOf = (request, metadata) => routes.resolve(method, () => ({
      ...chosen, failFast, metadata, signal: request.signal, headers: toHeaders(request.header),
      timeoutMs: Math.max(deadline - performance.now(), TIMEOUT_MS_MIN),
    }));
    const req = {
      stream: send === sendStream, service: method.parent, method, requestMethod: 'POST', url: wire.url,
      header: new Headers(header), contextValues, message,
    };
    const next = (/** @type {any} */ request) => send(node, request, wire, routeOf);
    return run(/** @type {any} */ ({ interceptors: known.interceptors, signal, timeoutMs, req, next }));
  };
  return { unary: caller(runUnaryCall, sendUnary), stream: caller(runStreamingCall, sendStream) };
}

module.exports = { createTransport };
