// Quotes prices, and mails the receipts.
import { context, propagation, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { W3CTraceContextPropagator } from '@opentelemetry/core';
import { ConsoleSpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import * as aspen from 'aspen';
import { interceptor } from 'aspen/otel';
import { z } from 'zod';

const CENTS = new Map([['tea', 450], ['cup', 1200]]);

const Basket = z.object({ product: z.string(), count: z.int().positive() });
const Receipt = z.object({ order: z.uuid(), total: z.string() });

const provider = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter: new ConsoleSpanExporter() })] });
trace.setGlobalTracerProvider(provider);
context.setGlobalContextManager(new AsyncLocalStorageContextManager());
propagation.setGlobalPropagator(new W3CTraceContextPropagator());

export const app = new aspen.App({ defaults: '0.5', interceptors: [interceptor()] });

app.method('prices.quote', aspen.typed(Basket, ({ product, count }) => {
  const cents = CENTS.get(product);
  if (cents === undefined) throw new aspen.StatusError(404, `we do not sell ${product}`);
  return (cents * count / 100).toFixed(2);  // a decimal travels as text
}));

// A key stands in for the mail. An item may be delivered again, so the write is idempotent.
app.consumer('mail', aspen.typed(Receipt, async ({ order, total }) => {
  await app.store.kv.put(`shop/mail/${order}`, `Your order of ${total} has shipped.`);
}), { concurrency: 4 });

app.onStop(() => provider.shutdown());
