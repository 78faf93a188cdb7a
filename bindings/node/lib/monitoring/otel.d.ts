import type { TextMapPropagator, TracerProvider } from '@opentelemetry/api';
import type { Interceptor } from '../index.js';

export interface TracingOptions {
  /** By default the global one. */
  tracerProvider?: TracerProvider | undefined;
  /** By default the global one. */
  propagator?: TextMapPropagator | undefined;
}

/** An interceptor that makes a span of each operation and handler run, and carries the context in their headers. */
export function interceptor(options?: TracingOptions): Interceptor;
