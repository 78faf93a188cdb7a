import type { Bytes, CallOptions } from '../index.js';
import type { Fold, FoldFunction, FoldOptions, Memories, Tasks } from './fold.js';
import type { Reader } from './handle.js';

/** Results give offsets as bigints; arguments may also be whole numbers. */
export type Offset = bigint | number;

/** When an append is acknowledged: a majority has synced it, has written it and syncs it later, or has it in memory. */
export type Durability = 'synced' | 'interval' | 'memory';

export interface EventRecord {
  readonly offset: bigint;
  readonly data: Buffer;
  /** Of the append. It never decreases. */
  readonly time: Date;
  /** Of the log that it is from. */
  readonly logId: bigint;
}

export interface LogIdOptions extends CallOptions {
  /** Fail with NOT_FOUND unless the log has this id. A log that is deleted and created again has a new one. */
  logId?: bigint | number;
}

/** What survived of a log. */
export interface LogRecovery {
  /** The member whose replica was used. */
  readonly source: string;
  /** The offset after the last record that survived. */
  readonly end: bigint;
  /** Of that record. */
  readonly time: Date | null;
  /** Of the log's voters. */
  readonly survivors: number;
  readonly voters: number;
  /** What may be missing, for people. */
  readonly warning: string;
}

export interface AppendOptions extends LogIdOptions {
  /** Fail with FENCED unless the first record would get this offset. */
  expectedOffset?: Offset;
  /** Records at or below this producer's highest stored number are skipped, so a retry is stored once. */
  producer?: string;
  /** The producer's number for the first record, from 1. */
  sequence?: bigint | number;
  /** A skipped record that differs from its original is reported, or refused with ALREADY_EXISTS. */
  changedResend?: 'skip' | 'refuse';
}

export interface Appended {
  /** Of the first record. Null for an old duplicate, whose offset the log has not kept. */
  readonly offset: bigint | null;
  /** How many this call stored. */
  readonly records: number;
  /** How many it skipped, because the producer had stored them. */
  readonly duplicates: number;
  /** A reader that reaches this offset has seen all of them. */
  readonly end: bigint;
}

/** Give at most one of `start`, `since` and `cursor`. The default is the oldest record. */
export interface LogReadOptions extends LogIdOptions {
  /** An offset that retention has removed is COMPACTED. */
  start?: Offset | 'end';
  since?: Date | number;
  cursor?: string;
  /** Wait for new records. Otherwise the read ends where the log ends now, and `timeoutMs` applies to each batch. */
  follow?: boolean;
}

/** Null removes a retention limit. */
export interface EventLogSettings {
  /** Initially 3. */
  replicas?: number;
  /** Initially 'synced'. It cannot be changed. */
  durability?: Durability;
  /** Initially 1,000. */
  syncIntervalMs?: number;
  ageMaxMs?: number | null;
  recordsMax?: number | null;
  bytesMax?: number | null;
}

export interface EventLogInfo extends Readonly<Required<EventLogSettings>> {
  readonly name: string;
  /** A later log of the same name has another. */
  readonly id: bigint;
  /** The oldest offset that is kept. */
  readonly first: bigint;
  /** The offset of the next record. */
  readonly end: bigint;
  readonly bytes: number;
  /** Null if the log is unreachable; then `first`, `end` and `bytes` are 0. */
  readonly leader: string | null;
  /** The nodes that hold a replica. */
  readonly nodes: string[];
}

/** A named, append-only log of records, with offsets from 0. It holds no resources and needs no closing. */
export interface EventLog {
  readonly name: string;
  /** Appends a record of up to 4 MiB and resolves to its offset once it is durable. Appends keep their order. */
  append<O extends AppendOptions = CallOptions>(data: Bytes, options?: O):
    Promise<bigint | ('producer' extends keyof O ? null : never)>;
  /** Appends up to 16,384 records of 4 MiB in total: all of them, or none. */
  appendMany(records: Iterable<Bytes>, options?: AppendOptions): Promise<Appended>;
  /** Opens a reader. A `for await` loop also takes the result without `await`. */
  read(options?: LogReadOptions): Promise<Reader<EventRecord>> & AsyncIterable<EventRecord>;
  /** Starts calling `step` for each record, in order. */
  fold<S>(step: FoldFunction<S>, initial: S, options?: FoldOptions<S>): Promise<Fold<S>>;
  /** Creates the log, or changes the given settings. */
  configure(settings?: EventLogSettings & CallOptions): Promise<EventLogInfo>;
  info(options?: CallOptions): Promise<EventLogInfo>;
  /** Removes the records below the offset `before`. */
  trim(before: Offset, options?: LogIdOptions): Promise<EventLogInfo>;
  /**
   * Restarts a log that has lost its majority for good, from its newest surviving replica. Records that only the lost
   * replicas had are missing, and their offsets are used again. It needs the admin permission.
   */
  recover(options?: CallOptions): Promise<LogRecovery>;
  /** Deletes the log with its records, cursors, producers and checkpoints. */
  delete(options?: CallOptions): Promise<void>;
  /** The highest sequence number that the producer has stored, or 0n. */
  lastSequence(producer: string, options?: CallOptions): Promise<bigint>;
  /**
   * Saves the offset of the next record that a consumer will read. Fails with NOT_FOUND if the log was deleted since
   * this node last began to read at the cursor.
   */
  saveCursor(cursor: string, offset: Offset, options?: LogIdOptions): Promise<void>;
  /** The saved offsets, by name. */
  cursors(options?: CallOptions): Promise<Map<string, bigint>>;
  deleteCursor(cursor: string, options?: CallOptions): Promise<void>;
  /** Deletes a fold's checkpoint, if it exists. */
  deleteCheckpoint(checkpoint: string, options?: CallOptions): Promise<void>;
}

/** The methods of a Node for event logs. */
export interface EventLogMethods {
  /** A handle to a log, which its first append creates. */
  eventLog(name: string): EventLog;
  /** The logs that this node may read, sorted by name. */
  eventLogs(options?: CallOptions): Promise<EventLogInfo[]>;
  /** Opens the task model of the log `name`, by default 'tasks'. */
  tasks(name?: string, options?: CallOptions): Promise<Tasks>;
  /** Opens the memory model of the log `name`, by default 'memories'. */
  memories(name?: string, options?: CallOptions): Promise<Memories>;
}
