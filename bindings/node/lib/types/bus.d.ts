import type { CallOptions } from '../index.js';
import type { Handle, Reader } from './handle.js';

export interface BusOptions extends CallOptions {
  /** `memory://` (the default), `log://`, `redis://HOST:PORT` or `nats://HOST:PORT`. */
  url?: string | undefined;
  /** Of a new bus; by default 1. */
  shards?: number;
  /** The retention of each shard. */
  eventsMax?: number;
  /** What an emit does when the buffer is full; by default `block`. */
  overflow?: 'block' | 'fail' | 'drop_oldest' | 'drop_newest';
  /** Of unacknowledged events; by default 16 MiB. */
  bufferBytes?: number;
  /** Identifies this producer across restarts, so that events emitted again are stored once. */
  nonceFile?: string;
}

export interface BusEmitOptions extends CallOptions {
  /** Events with the same key keep their order. */
  key?: string;
  /** With a nonce file: the (first) event's number in every run, from 1. */
  sequence?: number;
}

export interface BusReadOptions extends CallOptions {
  /** By default the oldest event; `end`: only new events. */
  cursor?: string | undefined;
  /** Such as `{ type: 'order', total: { $gte: 100 } }`, or its JSON text. */
  filter?: Readonly<Record<string, unknown>> | string;
  /** Continue after events that retention has removed, instead of rejecting with COMPACTED. */
  skipRemoved?: boolean;
}

export interface BusPollOptions extends BusReadOptions {
  /** By default 100. */
  limit?: number;
}

export interface BusEvent<T = unknown> {
  readonly value: T;
  /** Its JSON text. */
  readonly data: Buffer;
  readonly shard: number;
  /** Counts the shard's events, from 0. */
  readonly offset: number;
  /** Unix time at which the back end stored it. */
  readonly timeMs: number;
  /** Resumes after this event. */
  readonly cursor: string;
}

export interface BusPage<T = unknown> {
  readonly events: BusEvent<T>[];
  /** For the next poll. */
  readonly cursor: string;
  /** The poll stopped before the end, so poll again at once. */
  readonly more: boolean;
}

/** The counters of one handle. `emitted` is `stored + duplicates + dropped + buffered`. */
export interface BusStatistics {
  readonly shards: number;
  readonly emitted: number;
  readonly stored: number;
  readonly duplicates: number;
  readonly dropped: number;
  readonly buffered: number;
  readonly bufferedBytes: number;
  readonly retries: number;
  readonly delivered: number;
  readonly missed: number;
  /** Why storing fails now; otherwise empty. */
  readonly error: string;
}

/** A producer and reader of an event bus. Closing it leaves 5 s to store buffered events; flush first to be sure. */
export interface Bus<T = unknown> extends Handle {
  /** Resolves when the event, a JSON value or JSON text as bytes, is buffered. */
  emit(event: T | Uint8Array, options?: BusEmitOptions): Promise<void>;
  /** Buffers up to 16 MiB of events in order: all of them, or none. */
  emitBatch(events: Iterable<T | Uint8Array>, options?: BusEmitOptions): Promise<void>;
  /** Resolves when the back end has all earlier events. After a rejection they stay buffered, and are retried. */
  flush(options?: CallOptions): Promise<void>;
  /** Reads stored events, without waiting for new ones. */
  poll(options?: BusPollOptions): Promise<BusPage<T>>;
  /** Follows the bus, also through outages of the back end. */
  subscribe(options?: BusReadOptions): Promise<Reader<BusEvent<T>>>;
  statistics(options?: CallOptions): Promise<BusStatistics>;
}
