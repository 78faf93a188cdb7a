import type { Bytes, CallOptions } from '../index.js';
import type { BlobPutOptions } from './blob.js';
import type { Handle } from './handle.js';
import type { Supervised, Supervising } from './supervision.js';

/** `process` gets the first two, `onExit` the next two, and `onControl` the others. */
export type DaemonEventKind =
  'message' | 'timer' | 'exit' | 'down' | 'drain' | 'shutdown' | 'backpressure_on' | 'backpressure_off';

/**
 * One input of a daemon. What its methods ask for takes place when the handler returns: once, however often the event
 * is replayed, and not at all if the handler throws.
 */
export interface DaemonEvent {
  /** The name of the daemon that receives it. */
  readonly daemon: string;
  readonly data: Buffer;
  /** Null unless the event came from a subscription. */
  readonly channel: string | null;
  /** Counts the daemon's events, from 1. */
  readonly position: bigint;
  /** How many channel messages were lost just before this one. */
  readonly missed: number;
  readonly kind: DaemonEventKind;
  /** The name of the timer, or of the daemon that sent the event or exited. */
  readonly source: string | null;
  /** For `Daemons.verify`. Empty unless the event is a daemon's output. */
  readonly cause: Buffer;
  /** When the host took the event, like Date.now(). The same in a replay. */
  readonly timeMs: number;
  /** Whether the event has been processed before. The reply, the state and the effects must not depend on it. */
  readonly replaying: boolean;
  /** From the sender or the publisher. The same in a replay. */
  readonly headers: Readonly<Record<string, string>>;
  /** Publishes an output on a channel. */
  publish(channel: string, data?: Bytes): void;
  /** Sends an output to the daemon of that name. */
  send(daemon: string, data?: Bytes): void;
  /** Sets or replaces a timer. It is due `delayMs` after `timeMs`, or at once if that is negative, and then every `everyMs`. */
  setTimer(name: string, delayMs: number, options?: { data?: Bytes | undefined; everyMs?: number | undefined }): void;
  cancelTimer(name: string): void;
  /** Ends the daemon after this event and keeps its state. With a reason, the exit is a failure. */
  exit(reason?: string): void;
}

/** A stateful event processor. The methods of one instance run one at a time, also when they are async. */
export abstract class Daemon {
  /** The version of the code that took the snapshot that this daemon restored, if any. Read it in `restore`. */
  readonly restoredVersion?: number | undefined;
  /**
   * Handles an event and returns the reply. It must be deterministic, because events are replayed after a crash. An
   * exception reaches the caller as a RemoteError, and the daemon keeps running.
   */
  abstract process(event: DaemonEvent): Bytes | null | void | Promise<Bytes | null | void>;
  /** Returns the whole state, in a format that every host of the kind can restore. */
  snapshot?(): Bytes | Promise<Bytes>;
  /** Loads a snapshot into a new instance. */
  restore?(state: Buffer): void | Promise<void>;
  /** Streams a large state, best in parts of about 1 MiB. A daemon needs this or `snapshot`. */
  snapshotParts?(): Iterable<Bytes> | AsyncIterable<Bytes>;
  /** Loads a large state, from parts of any size. A daemon needs this or `restore`. */
  restoreFrom?(parts: AsyncIterable<Buffer>): Promise<void>;
  /** The linked or monitored daemon `event.source` exited with the reason in `event.data`. Replayed like `process`. */
  onExit?(event: DaemonEvent): void | Promise<void>;
  /** A notice from the host. It is not replayed, so it must not change the state. */
  onControl?(event: DaemonEvent): void | Promise<void>;
}

type DaemonWith<Method extends keyof Daemon> = Required<Pick<Daemon, Method>>;
/** A daemon that can save and load its state. */
export type CompleteDaemon = Daemon &
  (DaemonWith<'snapshot'> | DaemonWith<'snapshotParts'>) &
  (DaemonWith<'restore'> | DaemonWith<'restoreFrom'>);

export interface DaemonEventOptions extends CallOptions {
  /** They become the event's. UNSUPPORTED while a member, or the daemon's host, runs an older release. */
  headers?: Readonly<Record<string, string>> | undefined;
}

export interface RegisterOptions extends CallOptions {
  /**
   * Raise it whenever the code changes: a daemon then stops as "diverged" if a replay differs from the first run in a
   * reply or an output. With 0, the default, it stops only if one of them throws and the other does not.
   */
  version?: number | undefined;
  /** Up to 64 other versions whose events this code may replay, and whose snapshots it may restore. */
  compatible?: readonly number[] | undefined;
  /** Hosts only the daemons whose names start with one of these prefixes; by default any. */
  names?: readonly string[] | undefined;
  /** An event that takes longer is quarantined, and its daemon restarts without it. By default there is no limit. */
  eventTimeoutMs?: number | undefined;
  /** Its daemons get identities and sign their outputs; see `verifyHistory`. */
  signed?: boolean | undefined;
}

export interface SpawnOptions extends CallOptions {
  /** The first host's node id. */
  on?: string | undefined;
  /** Events are not logged, so a crash returns to the last checkpoint. */
  volatile?: boolean | undefined;
  /** Unprocessed events at which senders wait: up to 4,096, the default. */
  mailbox?: number | undefined;
  /** Senders get BACKPRESSURE instead of waiting. */
  rejectWhenFull?: boolean | undefined;
  /** An exception crashes the daemon, which undoes the event's changes. */
  restartOnError?: boolean | undefined;
  /** Crashes until an event is quarantined. The default is 1 exception or 4 deaths of the host. */
  attemptsMax?: number | undefined;
  /** From an event to the next checkpoint. The default is 5,000 for a volatile daemon. */
  checkpointIntervalMs?: number | undefined;
  /** The initial state. */
  snapshot?: Bytes | undefined;
  /** A running daemon whose state is the initial state. */
  parent?: string | undefined;
  /** Tags that its host must have. */
  tags?: readonly string[] | undefined;
  /** A predicate that its host must match. */
  where?: string | undefined;
  /** KEY: spreads the kind over the values of the hosts' tags KEY=VALUE. */
  spread?: string | undefined;
  /** Waits until the timeout for a host that fits, instead of failing with NOT_FOUND. */
  wait?: boolean | undefined;
}

/** What a daemon's host reports. Running totals start again with each epoch. */
export interface DaemonStatistics {
  /** The last event processed. */
  readonly position: bigint;
  /** Unprocessed events. */
  readonly mailbox: number;
  readonly mailboxBytes: number;
  readonly processed: number;
  /** Events on which the program raised. */
  readonly failed: number;
  /** How often a sender had to wait or was rejected. */
  readonly refused: number;
  /** Time spent processing. */
  readonly busyMs: number;
  /** Delivered outputs. */
  readonly outputs: number;
  readonly outputsPending: number;
  /** Outputs with no such receiver, or without permission. */
  readonly outputsDropped: number;
  readonly timers: number;
  /** The log since the checkpoint. */
  readonly logBytes: number;
  readonly checkpointPosition: bigint;
  /** The size of the last snapshot. */
  readonly stateBytes: number;
  /** Events set aside since the spawn. */
  readonly quarantined: number;
  /** Empty unless the last snapshot failed. */
  readonly snapshotError: string;
}

/** An event that failed, or an output that was refused. */
export interface QuarantinedEvent
  extends Pick<DaemonEvent, 'position' | 'kind' | 'source' | 'channel' | 'data' | 'timeMs'> {
  readonly id: bigint;
  readonly attempts: number;
  /** The daemon or channel of an output; null for an event. */
  readonly target: string | null;
  readonly reason: string;
}

/** Where a verified output came from. */
export interface CausalLink {
  /** The daemon that made the output. */
  readonly daemon: string;
  /** The event that it was processing. */
  readonly position: bigint;
  /** Counts that event's outputs, from 0. */
  readonly index: number;
  /** A channel or a daemon. */
  readonly target: string;
  readonly hash: string;
  /** The hash of its previous output to that target, or empty. */
  readonly previous: string;
  /** The hash of the output that caused this one, or empty. */
  readonly parent: string;
}

/** Where an output of a verified history came from. */
export interface SignedLink extends CausalLink {
  /** The daemon's identity. */
  readonly identity: string;
  /** The daemon's store; empty for the default store. */
  readonly store: string;
  /** The node that signed the output. */
  readonly host: string;
  /** The epoch in which that node was the host. */
  readonly epoch: bigint;
  /** The identity of the daemon whose state it began with, or empty. */
  readonly forkedFrom: string;
  /** That daemon's last event in that state. */
  readonly forkedAt: bigint;
}

export interface VerifyHistoryOptions extends CallOptions {
  /** The id of the network in which the daemons ran, or several ids. */
  network: string | readonly string[];
  /** The history may begin late, end early and leave out targets. */
  partial?: boolean | undefined;
}

/** A daemon and where it runs. */
export interface DaemonInfo {
  readonly name: string;
  readonly kind: string;
  /** A node id; null while the daemon waits for a host. */
  readonly host: string | null;
  /** Rises with every migration and restart. */
  readonly epoch: bigint;
  /** "running", "recovering", "exited", "stuck", "diverged", "failing", or the phase of a migration. */
  readonly phase: string;
  readonly subscriptions: readonly string[];
  /** The node that it is migrating to. */
  readonly target: string | null;
  readonly volatile: boolean;
  /** Its supervisor or group. */
  readonly group: string | null;
  /** Why it last exited or crashed. */
  readonly exitReason: string | null;
  /** The daemon whose state it began with, and the parent's last event in that state. */
  readonly parent: string | null;
  readonly parentPosition: bigint;
  /** Of the code that ran it last. */
  readonly version: number;
  /** What is wrong with it and what to do. */
  readonly problem: string | null;
  /** Of a signed daemon, for its whole life. */
  readonly identity: string | null;
}

/** A completed migration. */
export interface Migration {
  readonly host: string;
  readonly epoch: bigint;
  /** How long neither host took events. */
  readonly pauseMs: number;
}

/**
 * Reaches a daemon wherever it runs. Closing the handle does not stop the daemon. If the daemon is stopped and its name
 * is spawned again, a handle from `get` reaches the new daemon, and a handle from `spawn` fails with NOT_FOUND.
 */
export interface DaemonHandle extends Handle, Supervised {
  readonly name: string;
  /** Sends an event and resolves with the reply. A node's events apply in order, acknowledged ones exactly once. */
  call(data: Bytes, options?: DaemonEventOptions): Promise<Buffer>;
  /** Sends an event and resolves when it is durable. */
  send(data: Bytes, options?: DaemonEventOptions): Promise<void>;
  /** Delivers the messages of the matching channels to the daemon as events. */
  subscribe(pattern: string, options?: CallOptions): Promise<void>;
  /**
   * Delivers each record of an event log once, from the offset `start` or the oldest record. A daemon that follows the
   * log already keeps its position. An event's `channel` is the log's name, and its header `log-offset` has the offset.
   */
  follow(log: string, options?: CallOptions & { start?: bigint | undefined }): Promise<void>;
  /** Moves the daemon to the node `to`, or to any other host. After a failure it keeps running where it was. */
  migrate(options?: CallOptions & { to?: string | undefined }): Promise<Migration>;
  info(options?: CallOptions): Promise<DaemonInfo>;
  /** Works while the daemon is busy. */
  statistics(options?: CallOptions): Promise<DaemonStatistics>;
  /** Takes a checkpoint and resolves with the state, for `SpawnOptions.snapshot`. */
  snapshot(options?: CallOptions): Promise<Buffer>;
  /** Like `snapshot`, but streams the state. */
  snapshotParts(options?: CallOptions): AsyncIterable<Buffer>;
  /** Like `snapshot`, but stores the state as a blob, and resolves with its digest. */
  snapshotToBlob(options?: Omit<BlobPutOptions, 'channel'>): Promise<string>;
  /** Of a signed daemon: names its hosts so far, its parent and its latest outputs. Keep it with the outputs. */
  certificate(options?: CallOptions): Promise<Buffer>;
  /** The events that failed and the outputs that were refused, oldest first. */
  quarantined(options?: CallOptions): Promise<QuarantinedEvent[]>;
  /** Delivers a quarantined event or output again. An event that fails again returns with a new id. */
  retry(id: bigint, options?: CallOptions): Promise<void>;
  /** Deletes a quarantined event. */
  discard(id: bigint, options?: CallOptions): Promise<void>;
  /** Ends the daemon and deletes its state. */
  stop(options?: CallOptions): Promise<void>;
}

/** This node's registration as a host of one kind. After `close()`, its daemons move to other hosts. */
export interface DaemonHost extends Handle {
  readonly kind: string;
}

/** The daemons of a network. */
export interface Daemons extends Supervising {
  /** Hosts `kind`, and keeps the process running, until the registration or the node is closed. */
  register(kind: string, Class: new () => CompleteDaemon, options?: RegisterOptions): Promise<DaemonHost>;
  /** Starts a daemon on the node `on`, or on any host. Fails with NOT_FOUND (no host), ALREADY_EXISTS, REMOTE_ERROR. */
  spawn(kind: string, name: string, options?: SpawnOptions): Promise<DaemonHandle>;
  /** Looks up a daemon. Fails with NOT_FOUND. */
  get(name: string, options?: CallOptions): Promise<DaemonHandle>;
  /** Checks daemons' outputs, in order of arrival. Fails with CORRUPT if one is changed, missing or repeated. */
  verify(outputs: readonly { cause: Uint8Array; data: Bytes }[], options?: CallOptions): Promise<CausalLink[]>;
  /**
   * Checks signed daemons' outputs, in order of arrival, against their certificates and the network's id. It uses no
   * network, so an embedded node will do. CORRUPT names the output that is changed, missing, out of order or forged.
   */
  verifyHistory(
    outputs: readonly { cause: Uint8Array; data: Bytes }[],
    certificates: readonly Uint8Array[],
    options: VerifyHistoryOptions,
  ): Promise<SignedLink[]>;
  /** All daemons, by name. */
  list(options?: CallOptions): Promise<DaemonInfo[]>;
}
