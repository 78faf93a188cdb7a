import type { AtRevision, Bytes, CallOptions } from '../index.js';
import type { Reader } from './handle.js';

export interface LocalOptions extends CallOptions {
  /** Read one member's replica: no quorum is needed, and the result may be stale. */
  local?: boolean | undefined;
}

/** A change of one item. Only lists have 'insert' and `index`; a 'remove' has no value. */
export interface CollectionChange {
  readonly kind: 'put' | 'insert' | 'remove';
  readonly key: Buffer;
  readonly value: Buffer;
  readonly index: number;
  readonly priority: bigint;
  readonly revision: bigint;
}

export interface PriorityItem {
  readonly key: Buffer;
  readonly priority: bigint;
  readonly value: Buffer;
}

/** A collection exists while it has items. Calls fail with WRONG_KIND if another kind of object has its name. */
export interface Collection {
  readonly name: string;
  size(options?: LocalOptions): Promise<number>;
  /** Deletes the collection and returns the number of its items. A large one takes several steps. */
  clear(options?: CallOptions): Promise<number>;
  /** Delivers every change in order, from `revision` on or from now. With `initial`, the current items come first. */
  watch(
    options?: CallOptions & { initial?: boolean | undefined; revision?: bigint | undefined },
  ): Promise<Reader<CollectionChange>>;
}

export interface KeyedCollection extends Collection {
  /** Returns how many existed. */
  remove(keys: Bytes | readonly Bytes[], options?: CallOptions): Promise<number>;
}

/** Keys with values, sorted by key. */
export interface ReplicatedMap extends KeyedCollection {
  get(key: Bytes, options?: LocalOptions): Promise<Buffer | null>;
  put(key: Bytes, value: Bytes, options?: CallOptions): Promise<void>;
  /** Stores several values atomically. */
  update(entries: Iterable<readonly [Bytes, Bytes]>, options?: CallOptions): Promise<void>;
  /** Replaces `expected` by `value`, and says whether it did. null means absent. */
  compareAndSet(key: Bytes, expected: Bytes | null, value: Bytes | null, options?: CallOptions): Promise<boolean>;
  /** The keys and values at one revision. */
  items(options?: LocalOptions): AsyncIterable<[Buffer, Buffer]> & AtRevision;
}

/** Distinct members, sorted. */
export interface ReplicatedSet extends KeyedCollection {
  /** Returns how many were new. */
  add(members: Bytes | readonly Bytes[], options?: CallOptions): Promise<number>;
  contains(member: Bytes, options?: LocalOptions): Promise<boolean>;
  /** The members at one revision. */
  items(options?: LocalOptions): AsyncIterable<Buffer> & AtRevision;
}

/** Values by index. A negative index counts from the end. */
export interface ReplicatedList extends Collection {
  /** Returns the new size. */
  append(values: Bytes | readonly Bytes[], options?: CallOptions): Promise<number>;
  /** Adds values before `index` and returns the new size. Fails with NOT_FOUND if the index is out of range. */
  insert(index: number, values: Bytes | readonly Bytes[], options?: CallOptions): Promise<number>;
  get(index: number, options?: LocalOptions): Promise<Buffer | null>;
  /** Fails with NOT_FOUND if the index is out of range. */
  set(index: number, value: Bytes, options?: CallOptions): Promise<void>;
  /** Removes and returns a value, by default the last. */
  pop(index?: number, options?: CallOptions): Promise<Buffer | null>;
  /** The values at one revision. */
  items(options?: LocalOptions): AsyncIterable<Buffer> & AtRevision;
}

export interface ReadableCell extends Collection {
  get(options?: LocalOptions): Promise<Buffer | null>;
  /** Waits until there is a value, by default without a time limit. */
  wait(options?: CallOptions): Promise<Buffer>;
}

/** At most one value. */
export interface Cell extends ReadableCell {
  set(value: Bytes, options?: CallOptions): Promise<void>;
  /** Replaces `expected` by `value`, and says whether it did. null means empty. */
  compareAndSet(expected: Bytes | null, value: Bytes | null, options?: CallOptions): Promise<boolean>;
}

/** A cell that keeps its first value. */
export interface OnceCell extends ReadableCell {
  /** Stores the value if the cell is empty, and says whether it did. */
  set(value: Bytes, options?: CallOptions): Promise<boolean>;
}

/** Distinct keys with values, sorted by priority and then by age. */
export interface PriorityQueue extends KeyedCollection {
  /** Adds an item, or replaces the one with this key. The priority is a signed 64-bit integer. */
  push(key: Bytes, priority: number | bigint, value?: Bytes, options?: CallOptions): Promise<void>;
  get(key: Bytes, options?: LocalOptions): Promise<PriorityItem | null>;
  min(options?: LocalOptions): Promise<PriorityItem | null>;
  max(options?: LocalOptions): Promise<PriorityItem | null>;
  popMin(options?: CallOptions): Promise<PriorityItem | null>;
  popMax(options?: CallOptions): Promise<PriorityItem | null>;
  /** The items at one revision, in order. */
  items(options?: LocalOptions): AsyncIterable<PriorityItem> & AtRevision;
}
