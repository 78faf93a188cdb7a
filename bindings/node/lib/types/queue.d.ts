import type { Bytes, CallOptions } from '../index.js';
import type { Handle } from './handle.js';
import type { TypedHandler } from './rpc.js';

/** Each put and take stores the given settings for all the queue's users. */
export interface QueueSettings {
  /** Deliveries before an item becomes a dead letter. Initially 5. */
  attemptsMax?: number;
  /** Capacity, including dead letters. Initially 10 million. */
  itemsMax?: number;
  /** The delay after the first nack, which doubles with each attempt. Initially 100. */
  backoffMs?: number;
  /** How long a deduplication id is kept. Initially 5 minutes. */
  dedupWindowMs?: number;
}

export interface WorkOptions extends TakeOptions {
  concurrency?: number;
  /** After so long, the item is taken from its handler and nacked. */
  attemptTimeoutMs?: number;
  /** Stored with the queue. Without `attemptsMax`, an item is retried for so long. */
  retryForMs?: number | undefined;
  /** Stored with the queue. With 'hold', the later items with a dead letter's key wait for it. Initially 'pass'. */
  deadKeys?: 'pass' | 'hold';
}

export interface EnqueueOptions {
  /** Before the first delivery. */
  delayMs?: number;
  /** Items with the same key are delivered one at a time, in order. */
  key?: string;
  /** A later put with the same id adds nothing and resolves to the original item's id. */
  dedupId?: string;
}

export interface QueuePutOptions extends EnqueueOptions, CallOptions {
  /** Delivered with each item. */
  headers?: Readonly<Record<string, string>>;
}

export interface TakeOptions extends CallOptions {
  /** How long after this node's death its items are redelivered. Default: 30,000. */
  visibilityMs?: number;
}

/** An item that used up its attempts or was rejected. */
export interface DeadLetter {
  /** Counts the queue's items, from 1. */
  readonly id: bigint;
  readonly data: Buffer;
  readonly key: string | null;
  /** Counts the item's deliveries, from 1. */
  readonly attempt: number;
  /** Why the last attempt failed. */
  readonly reason: string;
  readonly headers: Readonly<Record<string, string>>;
}

/** An item that is in its queue. */
export interface PeekedItem extends DeadLetter {
  readonly state: 'waiting' | 'delayed' | 'in_flight';
}

export interface WorkerDrainOptions extends CallOptions {
  /** How long running handlers may take. Default: 30,000. */
  graceMs?: number;
}

/** A delivery. Its methods fail with FENCED after an earlier ack or nack, or once the visibility timeout expired. */
export interface QueueItem extends DeadLetter {
  /** Rises with every delivery of the queue. */
  readonly token: bigint;
  /** Removes the item from the queue. */
  ack(options?: CallOptions): Promise<void>;
  /** Retries the item after `delayMs` or the queue's back-off. After its last attempt it becomes a dead letter. */
  nack(options?: CallOptions & { delayMs?: number; reason?: string }): Promise<void>;
  /** Makes the item a dead letter without further attempts. */
  reject(reason?: string, options?: CallOptions): Promise<void>;
  /** Returns the item to the front of the queue. The attempt does not count. */
  release(options?: CallOptions): Promise<void>;
}

/** A queue's counts and settings. */
export interface QueueInfo {
  readonly name: string;
  readonly ready: number;
  readonly delayed: number;
  /** Items behind an earlier one with the same key. */
  readonly blocked: number;
  readonly inFlight: number;
  readonly dead: number;
  readonly bytes: number;
  /** Waiting takes. */
  readonly takers: number;
  /** Items put since the queue was created. */
  readonly put: number;
  readonly acked: number;
  readonly attemptsMax: number;
  readonly itemsMax: number;
}

/** Takes items or jobs, and keeps the process running, until it or its node is closed. */
export interface Worker extends Handle {
  /** Resolves when the worker is closed and its handlers have returned, or when the node closes. */
  wait(): Promise<void>;
  /**
   * Closes the worker and waits for its handlers. Resolves to how many did not finish in time: their work is handed
   * back with no attempt used. A second call can cut the wait short.
   */
  drain(options?: WorkerDrainOptions): Promise<number>;
}

/** A durable work queue with at-least-once delivery. It holds no resources and needs no closing. */
export interface Queue {
  readonly name: string;
  /** Appends an item of up to 1 MiB and resolves to its id once it is durable. A full queue is LIMIT_EXCEEDED. */
  put(data: Bytes, options?: QueuePutOptions): Promise<bigint>;
  /** Appends up to 1,000 items of 1 MiB in total: all of them, or none. `dedupId` stands for the whole batch. */
  putMany(items: Iterable<Bytes>, options?: QueuePutOptions): Promise<bigint[]>;
  /** Waits for an item, by default without a time limit. The node holds it until its ack or nack. */
  take(options?: TakeOptions): Promise<QueueItem>;
  /** Like `take`, for 1 to `count` items. Does not wait for the batch to fill. */
  takeMany(count: number, options?: TakeOptions): Promise<QueueItem[]>;
  /** Like `take`, but resolves to null if no item is ready. */
  tryTake(options?: TakeOptions): Promise<QueueItem | null>;
  /** Acknowledges up to 1,000 items: all of them, or after FENCED none. */
  ackMany(items: Iterable<QueueItem>, options?: CallOptions): Promise<void>;
  /** Starts calling `handler`, by default for one item at a time. A return acks the item and an exception nacks it. */
  work(
    handler: ((item: QueueItem) => unknown) | TypedHandler<QueueItem>, options?: WorkOptions,
  ): Promise<Worker>;
  /** Items with ids above `after`, without taking them: by default 10, at most 1,000 or 16 MiB. */
  peek(options?: CallOptions & { limit?: number; after?: bigint }): Promise<PeekedItem[]>;
  /** The dead letters, by id. */
  deadLetters(options?: CallOptions): AsyncGenerator<DeadLetter, void, undefined>;
  /** Appends one dead letter, or all, to the queue again with no attempts counted. Resolves to how many. */
  redrive(id?: bigint, options?: CallOptions): Promise<number>;
  /** Deletes one dead letter, or all. Resolves to how many. */
  discard(id?: bigint, options?: CallOptions): Promise<number>;
  info(options?: CallOptions): Promise<QueueInfo>;
  /** Deletes the queue with its items and settings. */
  delete(options?: CallOptions): Promise<void>;
}

/** The methods of a Node for queues. */
export interface QueueMethods {
  /** A handle to a queue, which its first put or take creates. */
  queue(name: string, settings?: QueueSettings): Queue;
  /** All queues, sorted by name. */
  queues(options?: CallOptions): Promise<QueueInfo[]>;
}
