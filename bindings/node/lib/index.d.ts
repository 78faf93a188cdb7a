/**
 * aspen: a distributed system in a library.
 *
 * ```js
 * const node = await aspen.connect(ticket);
 * await node.kv.put('greeting', 'hello');
 * console.log((await node.kv.get('greeting')).value.toString());
 * await node.close();
 * ```
 *
 * Every failed operation rejects with an {@link AspenError}; an argument of the wrong type rejects (or, in
 * functions that return no promise, throws) a TypeError. Bytes given to a call are copied before it returns.
 */

import errorTable = require('./errors.js');
import type { Batch, Keys, LeaseOptions, PreviousOptions, RangeSelection } from './batch.js';
import type { Directory, DirectoryOptions } from './directory.js';
import type { Group, GroupOptions, StateMachine } from './group.js';
import type { IndexEntry, IndexInfo, IndexScanOptions } from './index_scan.js';
import type { Quota, QuotaLimits } from './keeping.js';
import type { DefaultsOptions } from './types/defaults.js';
import type { MoveOptions, Placement, PlacementListOptions, Recovery } from './cluster/placement.js';
import type { BackupManifest, Verification } from './keeping.js';
import type { Lease, LeaseInfo } from './lease.js';
import type { Watch, WatchOptions } from './watch.js';
import type { Branch, TransactOptions, Transaction } from './transaction.js';
import type { Admin } from './types/admin.js';
import type { Bus, BusOptions } from './types/bus.js';
import type { ChannelMethods } from './types/channel.js';
import type { Actors } from './types/actor.js';
import type { Daemons } from './types/daemon.js';
import type { EventLogMethods } from './types/event_log.js';
import type * as collections from './types/collections.js';
import type { Blobs } from './types/blob.js';
import type { Docs } from './types/docs.js';
import type { Plugins } from './types/plugin.js';
import type { SecretsMethods } from './types/secrets.js';
import type { SqlMethods } from './types/sql.js';
import type { MaintenanceMethods } from './types/maintenance.js';
import type { StoreMethods } from './types/store.js';
import type { Wasm } from './types/wasm.js';
import type { Registry } from './types/registry.js';
import type { Capabilities, ConnectionMethods, Mesh, NetworkOptions } from './types/mesh.js';
import type { MonitorMethods } from './types/monitor.js';
import type { InterceptorMethods } from './types/interceptors.js';
import type { Jobs } from './types/jobs.js';
import type { Scope, ScopeOptions } from './types/scope.js';
import type { QueueMethods } from './types/queue.js';
import type { FenceOptions, LockMethods } from './types/lock.js';
import type { NumberMethods } from './types/number.js';
import type { RevocationMethods } from './types/revocation.js';
import type { RpcMethods } from './types/rpc.js';

export {
  Batch, type BatchResult, type ChangeResult, type Check, type Compared, type Conditional, type DeleteRangeResult,
  type GetResult, type Keys, type LeaseOptions, type OperationResult, type Operations, type PreviousOptions,
  type RangeResult, type RangeSelection, type TransactionResult,
} from './batch.js';
export { Directory, type DirectoryOptions } from './directory.js';
export { type Command, Group, type GroupLeader, type GroupOptions, type GroupQueryOptions, type StateMachine } from './group.js';
export { type IndexEntry, type IndexInfo, type IndexScanOptions } from './index_scan.js';
export { type Quota, type QuotaLimits } from './keeping.js';
export { type MoveOptions, type Placement, type PlacementOptions } from './cluster/placement.js';
export { type PlacementListOptions, type Recovery } from './cluster/placement.js';
export { type BackupManifest, type Verification } from './keeping.js';
export { Lease, type LeaseInfo } from './lease.js';
export { Subspace, tuple } from './tuple.js';
export { Watch, type WatchBatch, type WatchEvent, type WatchOptions } from './watch.js';
export { Branch, type Draft, type TransactOptions, Transaction } from './transaction.js';
export * from './types/admin.js';
export * from './types/app.js';
export * from './types/bus.js';
export * from './types/channel.js';
export * from './types/actor.js';
export * from './types/daemon.js';
export * from './types/defaults.js';
export * from './types/event_log.js';
export * from './types/fold.js';
export * from './types/supervision.js';
export * from './types/scope.js';
export * from './types/store.js';
export * from './types/handle.js';
export * from './types/collections.js';
export * from './types/blob.js';
export * from './types/docs.js';
export * from './types/plugin.js';
export * from './types/secrets.js';
export * from './types/sql.js';
export * from './types/wasm.js';
export * from './types/registry.js';
export * from './types/maintenance.js';
export * from './types/mesh.js';
export * from './types/paths.js';
export * from './types/monitor.js';
export * from './types/interceptors.js';
export * from './types/jobs.js';
export * from './types/workflow.js';
export * from './types/queue.js';
export * from './types/lock.js';
export * from './types/number.js';
export * from './types/revocation.js';
export * from './types/rpc.js';
export * from './types/schema.js';
export * from './types/typed_stream.js';

/** Bytes: a string is taken as UTF-8. */
export type Bytes = string | Uint8Array;

export type ErrorCode = errorTable.ErrorName;

/** The cause of an error. Later releases may add others. */
export type ErrorReason = errorTable.ErrorReason;
export type ErrorInfo = errorTable.ErrorInfo;

/** The error table: every code with its number, default texts and meanings. */
export const errors: readonly ErrorInfo[];

/** A failed operation. */
export class AspenError extends Error {
  protected constructor();
  readonly name: 'AspenError' | 'ConflictError' | 'RemoteError';
  /** What went wrong; `message` says which thing, which limit, what to do. */
  readonly code: ErrorCode | 'CONFLICT' | 'UNKNOWN';
  /** The code as a number, the same in every language. */
  readonly number: number;
  /** The cause, such as "disk_full" or "quota"; null if the code says all that is known. */
  readonly reason: ErrorReason | null;
  /** Whether a failed change can have taken effect: certainly not (now or later), or maybe. */
  readonly applied: 'no' | 'maybe';
  /** Whether the same call may succeed later without anything being changed. */
  readonly retryable: boolean;
  /** Of COMPACTED: the oldest revision that is kept, the first that can be read or watched. */
  readonly firstRevision?: bigint;
  /** Of a value that does not match its schema: the path of the field. */
  readonly field?: string;
  /** Of a call that its handler failed or declined: the handler's exact text, with any control characters. Else ''. */
  readonly remoteMessage: string;
  /** Of a failed call: the metadata of its reply. */
  readonly headers: Readonly<Record<string, string>>;
  readonly trailers: Readonly<Record<string, string>>;
  /** The reason of the signal, when it was aborted. */
  readonly cause?: unknown;
}

/** A key that others changed; or a range that the branch to commit into has deleted. */
export interface Conflict {
  readonly start: Buffer;
  /** Exclusive; empty: to the last key. */
  readonly end: Buffer;
  /** When it is the range of one key, that key; else null. */
  readonly key: Buffer | null;
}

/** Others changed what a transaction or branch goes by, so that nothing was changed. Its number is 0. */
export class ConflictError extends AspenError {
  private constructor();
  readonly code: 'CONFLICT';
  /** Of a branch: all that others changed of what it read or changed. */
  readonly conflicts: readonly Conflict[];
}

/** A handler or a daemon failed. The message includes its error as "Type: message". */
export class RemoteError extends AspenError {
  private constructor();
  readonly code: 'REMOTE_ERROR';
  /** The handler's stack trace if its service sends them; otherwise empty. */
  readonly remoteStack: string;
  /** The status of the handler's StatusError; otherwise 0. */
  readonly status: number;
  /** The name of the error that was thrown, such as 'TypeError'; empty if it is not known. */
  readonly type: string;
  /** Whether the job's last attempt has timed out. */
  readonly timedOut: boolean;
}

/** Options every operation takes. */
export interface CallOptions {
  /** Until the operation fails with DEADLINE_EXCEEDED. Default: 10,000; of opening a node: 30,000. */
  timeoutMs?: number | undefined;
  /**
   * Aborting asks the operation to end. The promise settles when it has: rejected with CANCELLED, or with the
   * result when it was too late.
   */
  signal?: AbortSignal | undefined;
}

export interface ReadOptions extends CallOptions {
  /** Read what the nearest member has applied, which may be old. Default: see every completed write. */
  stale?: boolean | undefined;
  /** The same, but see every write that completed so long before. */
  stalenessMs?: number | undefined;
  /**
   * See every completed write, as long as clocks keep to `clockDriftPpm`, and ask no other member while the leader has
   * a lease (the option `leaseReads` of members).
   */
  leaseRead?: boolean | undefined;
  /**
   * Read the store as it was right after this revision; 0n, the default: as it is. Fails with COMPACTED when that
   * has been forgotten, and with INVALID_ARGUMENT when it has not happened yet.
   */
  revision?: bigint | undefined;
}

export interface PutOptions extends CallOptions, FenceOptions, LeaseOptions {
  /** Deletes the key after this time, using a new lease. `timeoutMs` applies to the grant and to the write. */
  ttlMs?: number | undefined;
}

/** A key with its value and history. */
export interface Entry {
  readonly key: Buffer;
  /** Empty when only keys were asked for. */
  readonly value: Buffer;
  /** The revision of the write that created the key. */
  readonly createRevision: bigint;
  /** The revision of the last write. */
  readonly modRevision: bigint;
  /** 1 at creation, one more with each write; starts again after a delete. */
  readonly version: bigint;
  /** The lease that the key goes with; 0n: none. */
  readonly lease: bigint;
}

/** What a key must be for a change to be made; a revision is its modRevision. */
export type Expect =
  | { readonly absent: true }
  | { readonly present: true }
  | { readonly value: Bytes }
  | { readonly revision: bigint };

export interface PutResult {
  readonly revision: bigint;
  /** What was there; null: nothing. */
  readonly previous: Entry | null;
}

export interface DeleteResult {
  /** Whether the key was there. */
  readonly existed: boolean;
  readonly revision: bigint;
  /** What was there, with the option `previous`; null: nothing was, or it was not asked for. */
  readonly previous: Entry | null;
}

export interface CasResult {
  readonly succeeded: boolean;
  readonly revision: bigint;
  /** When it did not succeed, what the key has instead; null: it is absent. */
  readonly current: Entry | null;
}

export type RangeOptions = ReadOptions &
  RangeSelection & {
    /**
     * Entries fetched, and held, at a time. Default: as many as a reply holds (limits.rangeEntries and
     * limits.rangeBytes). Each page has `timeoutMs` for itself.
     */
    pageEntries?: number | undefined;
  };

/**
 * The replicated key-value store. A write is durable on a majority before its promise resolves, and is
 * applied exactly once.
 */
export class KV {
  private constructor();
  /** Resolves with the revision of the write; with `previous: true`, also with what was there. */
  put(
    key: Bytes, value: Bytes, options?: PutOptions & { previous?: false | undefined },
  ): Promise<bigint>;
  put(key: Bytes, value: Bytes, options: PutOptions & { previous: true }): Promise<PutResult>;
  /** Null when the key is absent. */
  get(key: Bytes, options?: ReadOptions): Promise<Entry | null>;
  delete(key: Bytes, options?: CallOptions & PreviousOptions & FenceOptions): Promise<DeleteResult>;
  /**
   * Deletes all these keys, however many, and resolves with how many there were: in as many steps as it takes, so that
   * others see a part of them gone. At least one bound is needed; `{ start: '\0' }` is all keys. When it fails, the
   * message says how many are deleted, and calling it again goes on. `deleteRange` of a batch is one step.
   */
  deleteRange(keys: Keys, options?: CallOptions & FenceOptions): Promise<number>;
  /** Puts `value` if the key is as expected. If it is not, that is no error: `succeeded` is false. */
  cas(key: Bytes, value: Bytes, expect: Expect, options?: CallOptions & LeaseOptions & FenceOptions): Promise<CasResult>;
  /** Entries in the order of their keys' bytes, all of one revision. */
  range(options?: RangeOptions): AsyncGenerator<Entry, void, undefined> & AtRevision;
  /** A transaction, empty. */
  batch(): Batch;
  /**
   * Calls `fn` with a transaction, commits what it did, and resolves with what it gave.
   *
   * When others have meanwhile changed what it read, or the revision that it reads was forgotten, `fn` is called again
   * with a new transaction, after a pause that grows; so it must have no other effects. When it throws, or rejects,
   * nothing is changed. `timeoutMs` is that of each read and of the commit, and `signal` ends them. Fails after
   * `attempts` with a {@link ConflictError}, or with COMPACTED when `fn` takes longer than old revisions are kept; and
   * with LIMIT_EXCEEDED, NOT_FOUND (a lease), QUOTA_EXCEEDED. A commit that fails with `applied` "maybe" is not made
   * again.
   */
  transact<T>(fn: (tx: Transaction) => T | PromiseLike<T>, options?: TransactOptions): Promise<Awaited<T>>;
  /** A copy of the keys with this prefix, as they are now, to be read and changed and then committed. */
  branch(prefix: Bytes, options?: CallOptions): Promise<Branch>;
  /** Tells what changes, from now on or from a revision on. Fails with LIMIT_EXCEEDED (too many), PERMISSION_DENIED. */
  watch(options?: WatchOptions): Promise<Watch>;
  /** A new lease, for the option `lease` of puts. Fails with INVALID_ARGUMENT (the time), LIMIT_EXCEEDED (too many). */
  grant(ttlMs: number, options?: CallOptions): Promise<Lease>;
  /**
   * Attaches a key that is there to the lease, or the one with this number, and leaves its value; 0n detaches it.
   * Resolves with whether it was there; if not, nothing has happened. Fails with NOT_FOUND (the lease).
   */
  attach(key: Bytes, lease: Lease | bigint, options?: CallOptions): Promise<boolean>;
  /** The lease with this number, such as that of an entry; nobody is asked. */
  lease(id: bigint): Lease;
  /** All leases, by number. */
  leases(options?: CallOptions): AsyncGenerator<LeaseInfo, void, undefined>;
  /**
   * Forgets what the keys were before `revision`: reads at earlier ones fail with COMPACTED. Resolves with the oldest
   * revision that can still be read. Fails with INVALID_ARGUMENT (one to come), PERMISSION_DENIED.
   */
  compact(revision: bigint, options?: CallOptions): Promise<bigint>;
  /**
   * Bounds what all keys with `prefix` may come to; with both limits null it has no quota any more. Writes that would
   * exceed it fail with QUOTA_EXCEEDED; it can be set below what there is, and what shrinks is always allowed. Many
   * keys that are there already are counted in the background; until then it refuses nothing, and `quotas` says so.
   * Fails with LIMIT_EXCEEDED (too many), PERMISSION_DENIED.
   */
  setQuota(prefix: Bytes, quota: QuotaLimits, options?: CallOptions): Promise<void>;
  /** All quotas, by prefix. */
  quotas(options?: CallOptions): Promise<Quota[]>;
  /**
   * Has the keys with `prefix` found by what is in their values, with `scanIndex`.
   *
   * The extractor is 'json:/user/email' (a place in a JSON value), 'number:/price' (the same, numbers only, all as
   * doubles), 'tuple:0' (an item of a packed tuple) or 'value' (all of it, as bytes). It is kept in the same step as
   * every write; keys that are there already are entered in the background, which `indexes` tells. Fails with
   * ALREADY_EXISTS, INVALID_ARGUMENT, LIMIT_EXCEEDED, PERMISSION_DENIED.
   */
  createIndex(name: string, prefix: Bytes, extractor: string, options?: CallOptions): Promise<void>;
  /** Its name is free at once. Fails with NOT_FOUND, PERMISSION_DENIED. */
  dropIndex(name: string, options?: CallOptions): Promise<void>;
  /** All indexes, by age. */
  indexes(options?: CallOptions): Promise<IndexInfo[]>;
  /**
   * The entries of a value, or of several, by value and then by key; all of one revision. A key with
   * several values comes once for each. Fails with NOT_FOUND. It waits while the index is being built.
   * Among equal numbers, those written as integers come first.
   */
  scanIndex(name: string, options?: IndexScanOptions): AsyncGenerator<IndexEntry, void, undefined> & AtRevision;
  /** The prefix that a path of names stands for. Fails with NOT_FOUND, ALREADY_EXISTS, INVALID_ARGUMENT (the layer). */
  directory(path: readonly string[], options?: DirectoryOptions): Promise<Directory>;
  /** The directories in one, by name; without a path, the outermost. Fails with NOT_FOUND. */
  directories(path?: readonly string[], options?: CallOptions): AsyncGenerator<Directory, void, undefined>;
  /**
   * Gives a directory, with all that is in it, another path; its prefix stays the same. Fails with NOT_FOUND (also of
   * the new place's parent), ALREADY_EXISTS, INVALID_ARGUMENT (a place inside itself).
   */
  moveDirectory(from: readonly string[], to: readonly string[], options?: CallOptions): Promise<Directory>;
  /**
   * Removes it with all directories and keys in it; whether it was there. Fails with LIMIT_EXCEEDED when that is more
   * than one step may change: delete keys under its prefix first.
   */
  removeDirectory(path: readonly string[], options?: CallOptions): Promise<boolean>;
}

/** A list whose pages are all of one revision. */
export interface AtRevision {
  /** Set once the first page was read, also an empty one. Watch from the next revision. */
  readonly revision?: bigint;
}

export interface MemberStatus {
  readonly nodeId: string;
  readonly address: string;
  /** As the network's membership has it: voter or learner. */
  readonly role: string;
  readonly leader: boolean;
  readonly reachable: boolean;
  /** Entries of the log that the leader does not know it to have; null where the leader was not asked. */
  readonly lag: number | null;
  /** The newest cluster version it supports; null when it is unreachable. */
  readonly version: number | null;
  /** Why it had better not lead, as far as the one that was asked knows; '' when all is well. */
  readonly trouble: string;
}

/** A consensus group beside the store's that a node has a part in. */
export interface GroupStatus {
  readonly id: bigint;
  readonly role: 'leader' | 'follower' | 'learner' | 'candidate' | 'removed' | 'failed';
  /** The id of the leader, as far as it is known. */
  readonly leader: string;
  readonly term: bigint;
  readonly commit: bigint;
  readonly applied: bigint;
  /** By their node ids. */
  readonly voters: readonly string[];
  readonly learners: readonly string[];
}

export interface NodeStatus {
  readonly nodeId: string;
  readonly networkId: string;
  readonly mode: 'embedded' | 'member' | 'client';
  /** Failed: its disk has, or its data are damaged; it is to be started again or replaced. */
  readonly role: 'leader' | 'follower' | 'learner' | 'candidate' | 'client' | 'removed' | 'failed';
  /** Why it has failed, or had better not lead (its disk is nearly full or does not answer); empty: all is well. */
  readonly trouble: string;
  readonly address: string;
  /** The id of the leader, as far as it is known. */
  readonly leader: string;
  readonly term: bigint;
  readonly commit: bigint;
  readonly applied: bigint;
  readonly members: readonly MemberStatus[];
  /** The version of commands that the members have agreed on. */
  readonly clusterVersion: number;
  readonly groups: readonly GroupStatus[];
}

/** What a ticket allows: never more, nor longer, than the ticket of the node that makes it. */
export interface TicketOptions extends CallOptions {
  /** Default: as long as can be. */
  validMs?: number | undefined;
  /**
   * 'client': use the store. 'member': hold its data, vote, and change who the members are. Default: all that can be;
   * with a prefix, 'client'.
   */
  roles?: readonly Role[] | undefined;
  /** Of clients: only keys that begin with it, at most 255 bytes. Default: all keys. */
  prefix?: Bytes | undefined;
  /** Makes a client's ticket with only these permissions, such as 'kv-read:app/'. Not together with `prefix`. */
  allow?: readonly string[] | undefined;
  /** The only tags that holders may claim; 'role=*' allows a prefix, and they always have a '+tenant=acme'. */
  tags?: readonly string[] | undefined;
}

/** An open node. */
export class Node {
  private constructor();
  /** 52 characters: the node's public key. */
  readonly id: string;
  /** "host:port"; empty without a network. */
  readonly address: string;
  readonly kv: KV;
  status(options?: CallOptions): Promise<NodeStatus>;
  /**
   * A new ticket: a text with which others can join or connect. Whoever holds it can do so too, so treat it like a
   * password. It names the members there are now, of which one has to be there when it is used. Any node that came by
   * a ticket can make one, a client too. Fails with UNSUPPORTED (an embedded node), PERMISSION_DENIED (more than it may
   * itself), INVALID_ARGUMENT (also when its own ticket was handed on twice before), LIMIT_EXCEEDED (the prefix).
   */
  ticket(options?: TicketOptions): Promise<string>;
  /**
   * Takes part in a group, which replicates a state machine of the program's own; `id` is a number of its choice, from
   * 2n to 2^62 - 1. Resolves when this node is a voter of the group. Fails with INVALID_ARGUMENT (the number, or a
   * machine that was given to a group before), ALREADY_EXISTS (it is open here), UNSUPPORTED (a client),
   * DEADLINE_EXCEEDED (nobody has founded it yet, or no majority is there).
   */
  openGroup(id: bigint, machine: StateMachine, options?: GroupOptions): Promise<Group>;
  /**
   * The same by a name and a shared key of 16 to 1,024 bytes. Any node takes part; a client needs a `keyFile`. A wrong
   * key fails with PERMISSION_DENIED.
   */
  openGroup(name: string, machine: StateMachine, options: GroupOptions & { key: string | Uint8Array }): Promise<Group>;
  /**
   * Moves a member's logs and blobs to the others, takes it out of every Raft group, and removes it. Resolves with
   * whether it was one, and with false when it had been removed before. It stops, serves what it is asked through the
   * others, and does not come back by itself; with an empty directory and a ticket the machine can join anew. A leader
   * hands over first. `force` accepts the loss of an only copy or of a quorum, and is audited. The default timeout is
   * 10 minutes; a call that was cut short can be repeated. Fails with INVALID_ARGUMENT (not a node id, the only voter,
   * or such a loss, which it names), UNAVAILABLE (copies stopped moving), NOT_FOUND (no member, nor removed lately),
   * PERMISSION_DENIED (this node was not opened with a ticket that lets nodes be members, with all keys),
   * DEADLINE_EXCEEDED (for 10 s another change of members was under way, or of the voters that would stay no majority
   * answered; the message says which).
   */
  removeMember(nodeId: string, options?: CallOptions & { force?: boolean }): Promise<boolean>;
  /**
   * Stops reporting a program's Raft group as lost. It needs the admin permission. Fails with NOT_FOUND, and with
   * INVALID_ARGUMENT while a member has a part in the group.
   */
  forgetGroup(id: bigint, options?: CallOptions): Promise<void>;
  /**
   * Restarts a named store that has lost its majority for good, from its newest surviving replica. Writes that only
   * the lost replicas had are missing. It needs the admin permission. Fails with NOT_FOUND, INVALID_ARGUMENT (the
   * majority is not lost), CORRUPT (no replica is left).
   */
  recoverStore(name: string, options?: CallOptions): Promise<Recovery>;
  /**
   * As `recoverStore`, for a program's Raft group. The member with the newest replica must have the group open, and
   * becomes its only member.
   */
  recoverGroup(id: bigint, options?: CallOptions): Promise<Recovery>;
  /** Where the named stores, event logs or Raft groups are that this node may use, by name. */
  placements(options?: PlacementListOptions): Promise<Placement[]>;
  /**
   * Pins the replicas or the leader of a store or a log to members. Resolves when the pins are stored, and the moves
   * follow. It needs the admin permission. Fails with NOT_FOUND, and with INVALID_ARGUMENT if a node is no member or
   * there are more nodes than replicas.
   */
  moveReplicas(name: string, options: MoveOptions): Promise<void>;
  /**
   * Has the voter with this node id lead; without one, any other than who leads now. Resolves with the node id of who
   * leads then; writes wait meanwhile. Fails with INVALID_ARGUMENT (not a node id), NOT_FOUND (not a voter, or without
   * an id: no other one is in contact), PERMISSION_DENIED (as `removeMember`), DEADLINE_EXCEEDED (it could not take
   * over).
   */
  transferLeadership(nodeId?: string, options?: CallOptions): Promise<string>;
  /**
   * Writes the store, as it is at one revision, into a new directory, or as a tar archive to a descriptor. It holds
   * what was acknowledged before the call; with `stale`, what the nearest member has. Any node can be asked, while the
   * network goes on; without `timeoutMs` it takes as long as it takes. A new node begins with it: `restoreFrom`. Fails
   * with ALREADY_EXISTS (something is in the directory), IO, CORRUPT, OVERLOADED, PERMISSION_DENIED. With an erasure
   * `code` such as "4+2", each file is written as shards. `omitStores` leaves out those named stores and their logs.
   */
  backup(
    target: string | number,
    options?: CallOptions & {
      stale?: boolean | undefined, code?: string | undefined, omitStores?: readonly string[] | undefined,
    },
  ): Promise<BackupManifest>;
  /**
   * Completes operations in flight with SHUTDOWN, hands leadership on, closes the data, and waits for what the state
   * machines of its groups are doing. Idempotent.
   */
  close(): Promise<void>;
  /** Keeps the process running while the node is open: the default of members, which serve others. */
  ref(): this;
  /** Lets the process end while the node is open: the default of embedded nodes and clients. */
  unref(): this;
  [Symbol.asyncDispose](): Promise<void>;
}

export interface Node
  extends ChannelMethods, EventLogMethods, MonitorMethods, LockMethods, NumberMethods, QueueMethods, RevocationMethods,
    ConnectionMethods, InterceptorMethods, MaintenanceMethods, RpcMethods, SecretsMethods, SqlMethods, StoreMethods {
  /** Signs up to 4 MiB with this node's key, for `verifySignature` with the same `purpose`. */
  sign(purpose: string, data: Bytes, options?: CallOptions): Promise<Buffer>;
  readonly blobs: Blobs;
  readonly wasm: Wasm;
  /** Shared libraries that run in this node. */
  readonly plugins: Plugins;
  /** Automerge documents, which the cluster checks and merges. */
  readonly docs: Docs;
  readonly mesh: Mesh;
  readonly registry: Registry;
  map(name: string): collections.ReplicatedMap;
  set(name: string): collections.ReplicatedSet;
  list(name: string): collections.ReplicatedList;
  cell(name: string): collections.Cell;
  once(name: string): collections.OnceCell;
  priorityQueue(name: string): collections.PriorityQueue;
  /** Opens an event bus, and creates it if it does not exist. */
  bus<T = unknown>(name: string, options?: BusOptions): Promise<Bus<T>>;
  readonly actors: Actors;
  readonly daemons: Daemons;
  readonly jobs: Jobs;
  /** Opens a scope, for `await using`. What it starts ends with it, or with this process. */
  scope(options?: ScopeOptions): Promise<Scope>;
  readonly admin: Admin;
}

/** How a client appears in the mesh. */
export interface ClientOptions extends CallOptions, DefaultsOptions, NetworkOptions {
  /** Typed facts that predicates select by. */
  capabilities?: Capabilities | undefined;
  /** Labels that `mesh.find` selects by. */
  tags?: readonly string[] | undefined;
  /** "host:port" to accept peers on; port 0: any. Default: any port, at the address that members see. */
  listen?: string | undefined;
  /** "host:port" that peers dial. Default: the address listened on. */
  advertise?: string | undefined;
  /** Keeps the node id across restarts; created when absent. Default: a new id each time. */
  keyFile?: string | undefined;
}

/** How a node goes about its work. */
export interface NodeOptions extends CallOptions, DefaultsOptions {
  /** Typed facts that predicates select by. */
  capabilities?: Capabilities | undefined;
  /** The leader forgets earlier revisions when more than so many are kept and ... Default: 10,000. */
  historyRevisions?: number | undefined;
  /** ... what it forgets is older than this. Default: 60,000; Infinity: never. */
  historyMs?: number | undefined;
  /** Of the log's files, each made whole beforehand. Default: 16 MiB; at most 1 GiB. */
  journalSegmentBytes?: number | undefined;
  /** Of memory, for what is read from the store's files. Default: 512 MiB. */
  cacheBytes?: number | undefined;
  /** What all queues, collections, jobs and coordination objects may store. Default: half of the disk. */
  objectCapacityBytes?: number | undefined;
  /** Labels that `mesh.find` selects by. */
  tags?: readonly string[] | undefined;
}

/** Of a node that is new. */
export interface RestoreOptions {
  /** A backup's directory to begin with, all of which is checked first. Fails with NOT_FOUND, CORRUPT, ALREADY_EXISTS. */
  restoreFrom?: string | undefined;
}

export interface MemberOptions extends NodeOptions, NetworkOptions {
  /** The data directory, created when absent. One that holds a node is reopened as that node. */
  dir: string;
  /** "host:port" to listen on; port 0: any. */
  listen: string;
  /** "host:port" the others dial. Default: the address listened on. */
  advertise?: string | undefined;
  /** Of the consensus leader. Default: 50. The same on all members. */
  heartbeatMs?: number | undefined;
  /** Silence before an election. Default: 300; at least 4 heartbeats. */
  electionMs?: number | undefined;
  /** One that is dead or lags for so long, at least 10 elections, has no vote until it has caught up. Default: never. */
  deadVoterMs?: number | undefined;
  /** What a monotonic clock gains or loses at most, for leases. Default: 1,000. */
  clockDriftPpm?: number | undefined;
  /** Promises the leader not to vote for another, which is what `leaseRead` needs of most members. */
  leaseReads?: boolean | undefined;
  /** Reads at this node are served by it also when another one leads, and see as much. */
  memberReads?: boolean | undefined;
  /** Limits the copies of logs and named stores that this member sends. */
  moveBytesPerSecond?: number | undefined;
  /** Keeps the cluster version until `aspen upgrade finish`. */
  upgradeHold?: boolean | undefined;
}

/** In place of a ticket. */
export interface SecretOptions {
  /** A file with the secret that all nodes of the network share. */
  secretFile: string;
  /** The "host:port" of other nodes; this node's own may be among them. */
  peers?: readonly string[] | undefined;
}

export interface JoinOptions extends MemberOptions {
  /** Holds logs, blobs and named stores, but not the default store. */
  dataOnly?: boolean | undefined;
}

/** Opens one store in `dir`, without a network. */
export function open(dir: string, options?: NodeOptions & RestoreOptions): Promise<Node>;
/** The first member of a new network. */
export function found(options: MemberOptions & RestoreOptions): Promise<Node>;
/** A further member: resolves when it is one and has caught up. */
export function join(options: JoinOptions & { ticket: string }): Promise<Node>;
/** The members that share the secret form one cluster once `expect` of them have met. */
export function join(options: JoinOptions & SecretOptions & { expect?: number | undefined }): Promise<Node>;
/**
 * Looks at all of a node's or a backup's directory that no node is using, and changes nothing. What is damaged is in
 * the result. Fails with NOT_FOUND (it is neither), IN_USE.
 */
export function verify(dir: string, options?: { signal?: AbortSignal | undefined }): Promise<Verification>;
/** A client: uses the network, stores nothing. The default ticket is $ASPEN_TICKET. */
export function connect(ticket?: string, options?: ClientOptions): Promise<Node>;
/** A client with the shared secret. Without a member, such nodes form a mesh for channels and calls. */
export function connect(options: ClientOptions & SecretOptions): Promise<Node>;

/** The 32 bytes of a node id's text form. Throws INVALID_ARGUMENT when it is none in canonical form. */
export function parseNodeId(text: string): Buffer;
/** The text form of a node id's 32 bytes. */
export function formatNodeId(bytes: Uint8Array): string;
/** Whether `node.sign` on that node made `signature` for this purpose and data. False for a malformed id too. */
export function verifySignature(nodeId: string, purpose: string, data: Bytes, signature: Uint8Array): boolean;

export type Role = 'client' | 'member';

export interface TicketInfo {
  /** Names the ticket to `revoke`; not a secret. */
  readonly id: string;
  readonly networkId: string;
  readonly peers: readonly { readonly nodeId: string; readonly address: string }[];
  /** What its holder may become. */
  readonly roles: readonly Role[];
  /** What the keys begin with that it is for; empty: all keys. */
  readonly prefix: Buffer;
  /** All its permissions, such as 'kv-read:app/'. */
  readonly allow: readonly string[];
  /** The rules for the tags that its holders may claim; null: any. */
  readonly tags: readonly string[] | null;
  /** When it expires, in nanoseconds since 1970; 0n: never. */
  readonly notAfterUnixNs: bigint;
}
/** Checks a ticket without using it. Throws TICKET_INVALID or GRANT_EXPIRED. */
export function inspectTicket(ticket: string): TicketInfo;

/** The engine's bounds; sizes in bytes. */
export const limits: import('./generated/limits_gen.js').ModuleLimits & {
  readonly keyBytes: number;
  readonly valueBytes: number;
  readonly transactionOps: number;
  readonly transactionBytes: number;
  readonly transactionDepth: number;
  readonly transactionRows: number;
  readonly transactionReplyBytes: number;
  readonly transactionReplacedBytes: number;
  readonly revisionKeys: number;
  readonly revisionKeyBytes: number;
  readonly branchDepth: number;
  readonly rangeEntries: number;
  readonly rangeBytes: number;
  readonly frameBytes: number;
  readonly opsInFlight: number;
  readonly tupleBytes: number;
  readonly tupleDepth: number;
  readonly watches: number;
  readonly watchBufferBytes: number;
  readonly watchRevisionBytes: number;
  readonly quotas: number;
  readonly leases: number;
  readonly leaseKeys: number;
  readonly leaseValueBytes: number;
  readonly leaseTtlMinNs: number;
  readonly leaseTtlMaxNs: number;
  readonly indexes: number;
  readonly indexesOfKey: number;
  readonly indexValues: number;
  readonly indexValueBytes: number;
  readonly indexDocumentBytes: number;
  readonly argumentBytes: number;
};

/**
 * Writes what the engine says, from this level on (`info`), to standard error, for all nodes of the process. It is
 * silent until asked. Lines go straight to the descriptor: they do not pass through `console` or `process.stderr`.
 */
export function logToStderr(level?: 'debug' | 'info' | 'warn' | 'error' | 'off'): void;

/** The engine's version, "major.minor.patch". */
export const version: string;
