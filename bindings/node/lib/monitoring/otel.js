// OpenTelemetry as an interceptor: `aspen/otel`. See otel.d.ts.
'use strict';

const { AspenError } = require('../error.js');
const { version } = require('../index.js');
const { isError } = require('../base/realm.js');

/** @import { Attributes, Context, Span, TextMapPropagator, Tracer, TracerProvider } from '@opentelemetry/api' */
/** @import { Interceptor, Operation } from '../index.js' */
/** @typedef {Pick<TextMapPropagator, 'inject'>} Injector */

function loadApi() {
  try {
    return require('@opentelemetry/api');
  } catch (cause) {
    throw new Error('aspen/otel needs OpenTelemetry; run: npm install @opentelemetry/api', { cause });
  }
}

const otel = loadApi();
const { SpanKind, context, trace } = otel;

// Of one operation's headers, less what a typed stream adds.
const HEADERS_MAX = 63;
const HEADER_BYTES_MAX = 16_320;

const RPC_KINDS = ['call', 'call_stream', 'call_all', 'method'];
const REPLAYING = otel.createContextKey('aspen-replaying');

/**
 * Keeps the baggage, which the daemon may read. Spans below an unsampled parent are not recorded.
 * @type {(parent: Context) => Context}
 */
function unsampled(parent) {
  const { traceId = '1'.padStart(32, '0'), spanId = '1'.padStart(16, '0') } = trace.getSpanContext(parent) ?? {};
  const silent = { traceId, spanId, traceFlags: otel.TraceFlags.NONE, isRemote: true };
  return trace.setSpanContext(parent, silent).setValue(REPLAYING, true);
}

/** @type {(tracer: Tracer, operation: Operation, parent: Context) => Span} */
function start(tracer, { kind, name, outgoing, id, count, attempt }, parent) {
  if (RPC_KINDS.includes(kind)) {
    const attributes = { 'aspen.operation': kind, 'rpc.system.name': 'aspen', 'rpc.method': name };
    return tracer.startSpan(name, { kind: outgoing ? SpanKind.CLIENT : SpanKind.SERVER, attributes }, parent);
  }
  const verb = outgoing ? 'send' : 'process';
  /** @type {Attributes} */
  const attributes = Object.fromEntries(Object.entries({
    'aspen.operation': kind,
    'messaging.system': 'aspen',
    'messaging.operation.name': verb,
    'messaging.operation.type': verb,
    'messaging.destination.name': name,
    'messaging.message.id': id,
    'messaging.batch.message_count': count,
    'aspen.attempt': attempt,
  }).filter(([, value]) => value));
  const sender = outgoing ? undefined : trace.getSpanContext(parent);
  const options = { kind: outgoing ? SpanKind.PRODUCER : SpanKind.CONSUMER, attributes };
  return tracer.startSpan(`${verb} ${name}`, { ...options, links: sender ? [{ context: sender }] : [] }, parent);
}

/**
 * Leaves out what exceeds the limits, the longest first, because tracing must not fail an operation.
 * @type {(propagator: Injector, current: Context, headers: Record<string, string>) => void}
 */
function inject(propagator, current, headers) {
  /** @type {Record<string, string>} */
  const added = {};
  propagator.inject(current, added, otel.defaultTextMapSetter);
  for (const [name, value] of Object.entries(added).sort(([, a], [, b]) => a.length - b.length)) {
    const merged = Object.entries({ ...headers, [name]: value });
    const size = Buffer.byteLength(merged.flat().join(''));
    if (merged.length <= HEADERS_MAX && size <= HEADER_BYTES_MAX) headers[name] = value;
  }
}

/** @type {(span: Span, thrown: unknown) => void} */
function record(span, thrown) {
  if (!isError(thrown)) {
    span.setAttribute('error.type', '_OTHER').setStatus({ code: otel.SpanStatusCode.ERROR });
    return;
  }
  span.setAttribute('error.type', thrown instanceof AspenError ? thrown.code : thrown.name);
  span.setStatus({ code: otel.SpanStatusCode.ERROR, message: thrown.message });
  span.recordException(thrown);
}

/** @type {(options?: { tracerProvider?: TracerProvider, propagator?: TextMapPropagator }) => Interceptor} */
function interceptor({ tracerProvider = trace.getTracerProvider(), propagator: given } = {}) {
  const tracer = tracerProvider.getTracer('aspen', version);
  /** @type {Pick<TextMapPropagator, 'inject' | 'extract'>} */
  const propagator = given ?? otel.propagation;
  return async (operation, next) => {
    // A handler's active context is that of whoever started the service.
    const base = operation.outgoing ? context.active() : otel.ROOT_CONTEXT;
    let parent = propagator.extract(base, operation.headers, otel.defaultTextMapGetter);
    if (operation.replaying) parent = unsampled(parent);
    const span = parent.getValue(REPLAYING) ? undefined : start(tracer, operation, parent);
    const current = span ? trace.setSpan(parent, span) : parent;
    if (operation.outgoing) inject(propagator, current, operation.headers);
    try {
      await context.with(current, next);
    } catch (error) {
      if (span) record(span, error);
      throw error;
    } finally {
      span?.end();
    }
  };
}

exports.interceptor = interceptor;
