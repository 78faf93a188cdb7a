import type { Bytes, CallOptions } from '../index.js';
import type { Handle } from './handle.js';

/** One input of a daemon. */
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
}

/** A stateful event processor. The methods of one instance run one at a time, also when they are async. */
export abstract class Daemon {
  /**
   * Handles an event and returns the reply. It must be deterministic, because events are replayed after a crash. An
   * exception reaches the caller as a RemoteError, and the daemon keeps running.
   */
  abstract process(event: DaemonEvent): Bytes | null | void | Promise<Bytes | null | void>;
  /** Returns the whole state, in a format that every host of the kind can restore. */
  abstract snapshot(): Bytes | Promise<Bytes>;
  /** Loads a snapshot into a new instance. */
  abstract restore(state: Buffer): void | Promise<void>;
}

/** A daemon and where it runs. */
export interface DaemonInfo {
  readonly name: string;
  readonly kind: string;
  /** A node id; null while the daemon waits for a host. */
  readonly host: string | null;
  /** Rises with every migration and restart. */
  readonly epoch: bigint;
  /** "running", "recovering", or the phase of a migration. */
  readonly phase: string;
  readonly subscriptions: readonly string[];
}

/** A completed migration. */
export interface Migration {
  readonly host: string;
  readonly epoch: bigint;
  /** How long neither host took events. */
  readonly pauseMs: number;
}

/** Reaches a daemon wherever it runs. Closing the handle does not stop the daemon. */
export interface DaemonHandle extends Handle {
  readonly name: string;
  /** Sends an event and resolves with the reply. A node's events apply in order, acknowledged ones exactly once. */
  call(data: Bytes, options?: CallOptions): Promise<Buffer>;
  /** Sends an event and resolves when it is durable. */
  send(data: Bytes, options?: CallOptions): Promise<void>;
  /** Delivers the messages of the matching channels to the daemon as events. */
  subscribe(pattern: string, options?: CallOptions): Promise<void>;
  /** Moves the daemon to the node `to`, or to any other host. After a failure it keeps running where it was. */
  migrate(options?: CallOptions & { to?: string | undefined }): Promise<Migration>;
  info(options?: CallOptions): Promise<DaemonInfo>;
  /** Ends the daemon and deletes its state. */
  stop(options?: CallOptions): Promise<void>;
}

/** This node's registration as a host of one kind. After `close()`, its daemons restart on other hosts. */
export interface DaemonHost extends Handle {
  readonly kind: string;
}

/** The daemons of a network. */
export interface Daemons {
  /** Hosts `kind`, and keeps the process running, until the registration or the node is closed. */
  register(kind: string, Class: new () => Daemon, options?: CallOptions): Promise<DaemonHost>;
  /** Starts a daemon on the node `on`, or on any host. Fails with NOT_FOUND (no host), ALREADY_EXISTS, REMOTE_ERROR. */
  spawn(kind: string, name: string, options?: CallOptions & { on?: string | undefined }): Promise<DaemonHandle>;
  /** Looks up a daemon. Fails with NOT_FOUND. */
  get(name: string, options?: CallOptions): Promise<DaemonHandle>;
  /** All daemons, by name. */
  list(options?: CallOptions): Promise<DaemonInfo[]>;
}
