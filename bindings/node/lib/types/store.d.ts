import type { Bytes, CallOptions, Entry, Node, RangeOptions } from '../index.js';
import type { ActorCallOptions, ActorClass, ActorHost, ActorOptions, ActorProxy } from './actor.js';
import type { Handle } from './handle.js';
import type { Queue, QueueSettings, Worker } from './queue.js';

/**
 * A named store, with its own keys, revisions, leases, objects, jobs, daemons and actors. It needs no closing: its
 * workers, hosts and locks end with the node.
 */
export interface Store extends Pick<Node,
  | 'kv' | 'jobs' | 'actors' | 'daemons' | 'scope' | 'queue' | 'queues' | 'registry' | 'admin' | 'plugins' | 'sql'
  | 'lock' | 'tryLock' | 'locks' | 'semaphore' | 'election' | 'barrier' | 'counter' | 'sequence' | 'rateLimiter'
  | 'map' | 'set' | 'list' | 'cell' | 'once' | 'priorityQueue' | 'docs' | 'secrets'> {
  /** '' is the default store. */
  readonly name: string;
}

export interface StoreInfo {
  name: string;
  /** Differs for a later store of the same name. */
  id: bigint;
  /** That it has when there are enough members. */
  replicas: number;
  /** The ids of the members that are to hold it. */
  nodes: string[];
}

export interface CreateStoreOptions extends CallOptions {
  /** 1 to 7. Default: 3. */
  replicas?: number | undefined;
}

export interface PartitionsOptions extends CreateStoreOptions {
  /** Creates them if they are new. A creation that was cut short can be repeated. */
  create?: boolean | undefined;
}

/** Each partition has its own revisions, so there is none to read at. */
export type PartitionRangeOptions = Omit<RangeOptions, 'revision' | 'stale' | 'stalenessMs' | 'leaseRead'>;

/** A worker or a host in each partition. Closing it closes all. */
export interface Partitioned<T> extends Handle {
  readonly parts: readonly T[];
}

/** A queue of one name in each partition. Items with the same key share a partition and keep their order. */
export interface PartitionedQueue {
  readonly queues: readonly Queue[];
  /** Puts into the partition of `key`, or else of `dedupId`, or else into any. The id counts within it. */
  put: Queue['put'];
  /** Works in every partition, with that `concurrency` in each. It starts all workers, or none. */
  work(...parameters: Parameters<Queue['work']>): Promise<Partitioned<Worker>>;
}

/** Spreads keys, a queue or actors over a fixed number of stores by hash. */
export interface Partitions {
  readonly name: string;
  readonly stores: readonly Store[];
  /** The store of a key, of an item's key or of an actor's id. */
  of(key: Bytes): Store;
  /** `kv.range` over all partitions, in key order. It fails if one is unavailable, and is no snapshot. */
  range(options?: PartitionRangeOptions): AsyncGenerator<Entry, void, undefined>;
  /** The settings apply to each partition. */
  queue(name: string, settings?: QueueSettings): PartitionedQueue;
  /** `actors.register` in every partition: in all, or in none. */
  registerActors(
    kind: string, Class: ActorClass, options?: CallOptions & ActorOptions,
  ): Promise<Partitioned<ActorHost>>;
  /** `actors.get` in the partition of `id`. */
  actor<T = Record<string, (...args: any[]) => any>>(kind: string, id: string, options?: ActorCallOptions): ActorProxy<T>;
}

export interface StoreMethods {
  /**
   * The store with this name, or with '' the default one. It does not wait: calls fail with NOT_FOUND while there is
   * no such store, and for good once the one that they used is deleted.
   */
  store(name: string): Store;
  /** Creates an empty store. Needs the admin permission. Fails with ALREADY_EXISTS, LIMIT_EXCEEDED, UNSUPPORTED. */
  createStore(name: string, options?: CreateStoreOptions): Promise<Store>;
  /** From 1 to 7. The moves follow. Needs the admin permission. Fails with NOT_FOUND, UNSUPPORTED. */
  setStoreReplicas(name: string, replicas: number, options?: CallOptions): Promise<void>;
  /** Deletes a store with all that is in it. Needs the admin permission. Fails with NOT_FOUND. */
  deleteStore(name: string, options?: CallOptions): Promise<void>;
  /** The named stores that this node's ticket may use, by name. */
  stores(options?: CallOptions): Promise<StoreInfo[]>;
  /** The stores NAME-0, NAME-1 and so on. Fails with INVALID_ARGUMENT (there is another count of them), NOT_FOUND. */
  partitions(name: string, count: number, options?: PartitionsOptions): Promise<Partitions>;
}

/** Which of `count` partitions has the key, from 0. It is the same in every language. */
export function partitionOf(key: Bytes, count: number): number;
