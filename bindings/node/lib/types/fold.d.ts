import type { Bytes, CallOptions } from '../index.js';
import type { EventRecord, LogIdOptions, Offset } from './event_log.js';
import type { Handle, Reader } from './handle.js';

/** Deterministic and synchronous. It returns the new state, or changes the state and returns nothing. */
export type FoldFunction<S> = (state: S, record: EventRecord) => S | void;

export interface FoldOptions<S> extends LogIdOptions {
  /** The name to resume from and to save under. Change it when the function changes. */
  checkpoint?: string;
  /** Default: 10 s, and 10 s more for each MiB of state. */
  checkpointIntervalMs?: number;
  /** The first offset, unless there is a checkpoint. Default: 0. */
  start?: Offset;
  /** Count a record on which the function throws and continue, instead of stopping. */
  skipErrors?: boolean;
  /** With `decode`, the form of the state in checkpoints and watches. Default: JSON. */
  encode?: (state: S) => Bytes;
  decode?: (data: Buffer) => S;
}

/** By default a read waits for every record that was appended before it. */
export interface FoldReadOptions extends CallOptions {
  /** Wait only for the record at this offset. */
  offset?: Offset;
  /** Answer from what this node has folded, without asking for the end of the log. */
  local?: boolean;
}

export interface FoldInfo {
  /** The offset of the first record that is not folded yet. */
  readonly position: bigint;
  readonly checkpointPosition: bigint;
  /** Records that failed since it was opened. */
  readonly skipped: number;
  readonly skipReason: string | null;
  /** Why it stopped. */
  readonly failure: string | null;
  /** Why the last periodic checkpoint failed. */
  readonly checkpointError: string | null;
}

/** What folds and models have in common. */
export interface FoldProgress extends Handle {
  /**
   * Waits until the record at `offset` is folded, or by default all that were appended before the call. Fails with
   * REMOTE_ERROR if the function threw before that.
   */
  wait(offset?: Offset, options?: LogIdOptions): Promise<void>;
  /** Saves a checkpoint that includes every record appended before the call, and resolves to its position. */
  checkpoint(options?: CallOptions): Promise<bigint>;
  info(options?: CallOptions): Promise<FoldInfo>;
}

/** A copy of a fold's state, which includes the records below `position`. */
export interface FoldUpdate<S> {
  readonly state: S;
  readonly position: bigint;
}

/** State that follows a log, and keeps the process running, until it or its node is closed. */
export interface Fold<S> extends FoldProgress {
  /** Resolves to `read(state)`. The function must neither change nor keep the state. */
  query<T>(read: (state: S) => T, options?: FoldReadOptions): Promise<T>;
  /** A copy of the state. */
  state(options?: FoldReadOptions): Promise<S>;
  /** The current state, and then each later one that differs. A slow reader skips to the latest. */
  watch(options?: FoldReadOptions): Promise<Reader<FoldUpdate<S>>>;
}

export interface ModelItem {
  readonly id: string;
  readonly tags: string[];
  readonly created: Date;
  readonly updated: Date;
}

export interface Task extends ModelItem {
  readonly title: string;
  readonly completed: boolean;
}

export interface Memory extends ModelItem {
  readonly content: string;
  readonly pinned: boolean;
  readonly source: string;
}

export interface TaskFields extends CallOptions {
  title?: string;
  completed?: boolean;
  tags?: readonly string[];
}

export interface MemoryFields extends CallOptions {
  content?: string;
  pinned?: boolean;
  tags?: readonly string[];
  source?: string;
}

/** An item must meet all conditions that are given. */
export interface ModelQuery extends FoldReadOptions {
  ids?: readonly string[];
  /** In the title or content, ignoring ASCII case. */
  contains?: string;
  /** All of these. */
  tags?: readonly string[];
  anyTags?: readonly string[];
  /** Inclusive, while `createdBefore` is exclusive. */
  createdSince?: Date | number;
  createdBefore?: Date | number;
  updatedSince?: Date | number;
  updatedBefore?: Date | number;
  /** Default: 'created'. */
  order?: 'created' | 'updated' | 'id';
  reverse?: boolean;
  limit?: number;
}

export interface TaskQuery extends ModelQuery {
  completed?: boolean;
}

export interface MemoryQuery extends ModelQuery {
  pinned?: boolean;
  source?: string;
}

/** An item's latest state. `item` is null if it was deleted or no longer matches. */
export interface ModelChange<T> {
  readonly id: string;
  readonly item: T | null;
}

/** Reading gives every change of the query's result after `snapshot`. */
export interface ModelWatch<T> extends Reader<ModelChange<T>> {
  readonly snapshot: T[];
}

/** Items folded from a log. A write resolves to the item once this node has folded it. */
export interface Model<T, Query> extends FoldProgress {
  get(id: string, options?: CallOptions & { local?: boolean }): Promise<T | null>;
  query(query?: Query): Promise<T[]>;
  count(query?: Query): Promise<number>;
  /** Runs a query without a limit, and follows the changes of its result. */
  watch(query?: Query): Promise<ModelWatch<T>>;
  /** Fails with NOT_FOUND, as an update does, if there is no such item. */
  delete(id: string, options?: CallOptions): Promise<T>;
  /** All items as JSON Lines. */
  export(options?: CallOptions): Promise<Buffer>;
  /** Adds or replaces the items of an export, and resolves to their number. With a bad line, it changes nothing. */
  import(lines: Bytes, options?: CallOptions): Promise<number>;
}

export interface Tasks extends Model<Task, TaskQuery> {
  /** Adds a task, by default with a random id. An id in use is ALREADY_EXISTS. */
  create(title: string, options?: CallOptions & { id?: string; tags?: readonly string[] }): Promise<Task>;
  /** Changes the given fields. */
  update(id: string, fields: TaskFields): Promise<Task>;
  complete(id: string, options?: CallOptions): Promise<Task>;
}

export interface Memories extends Model<Memory, MemoryQuery> {
  /** Adds a memory, by default with a random id. An id in use is ALREADY_EXISTS. */
  store(content: string, options?: Omit<MemoryFields, 'content'> & { id?: string }): Promise<Memory>;
  /** Changes the given fields. */
  update(id: string, fields: MemoryFields): Promise<Memory>;
}
