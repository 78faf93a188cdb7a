import type { Bytes, CallOptions } from '../index.js';
import type { LossOptions } from './defaults.js';
import type { Schema } from './schema.js';

/**
 * A kind of actor. Its methods, except those that begin with `_`, can be called from any node, and may be async. Its
 * state is the JSON of its public fields. For another format, define `snapshot()` and `restore(state, version)`.
 *
 * With the 0.5 defaults, the fields are those of a new object, and any other property or #private member is refused.
 * A method `onLoad()` runs before each call, to rebuild the `transient` fields. It cannot be called remotely.
 */
export interface ActorClass {
  new (): object;
  /**
   * The types of the fields. Without it, they must be plain JSON. A Set is stored as a list of its items and a Map of its
   * entries, so declare `(list) => new Map(list)`. A call fails if the state that it leaves does not fit.
   */
  schema?: Schema;
  /** Returns a state that an older version saved, in today's form. */
  upgrade?(state: any, version: number): unknown;
}

/** Declares a field that is not stored: `index = aspen.transient(() => new Map())`. It needs the 0.5 defaults. */
export function transient<T>(make: () => T): T;

/** The methods of `T`, each returning a promise. */
export type ActorProxy<T> = {
  readonly [Name in keyof T as T[Name] extends (...args: never) => unknown ? Name : never]:
    T[Name] extends (...args: infer Args) => infer Result ? (...args: Args) => Promise<Awaited<Result>> : never;
};

export interface ActorOptions extends LossOptions {
  /**
   * 'declared', the default of release 0.5, stores the fields of a new object. It refuses every loss, whatever `lossyValues` is.
   * 'attributes' also stores data on the prototype and in fields that are not enumerable, once a call changes it.
   * 'fields', the default of release 0.2, stores only enumerable fields.
   */
  actorState?: 'fields' | 'attributes' | 'stored' | 'declared' | undefined;
  /** Raise it when stored states need `upgrade`. */
  version?: number;
  /** For all methods, or by method. One that outlasts it fails with DEADLINE_EXCEEDED and changes nothing. */
  methodTimeoutMs?: number | Readonly<Record<string, number>>;
  /** An actor without calls for this long is deleted. */
  idleExpiryMs?: number;
  /** A one-way call that fails is retried until it is this old. */
  retryForMs?: number | undefined;
  /** In partitions: which one-way calls and workflows' calls go to their receiver's partition. */
  strayCalls?: 'route' | 'same_kind' | 'stay';
}

export interface ActorCallOptions extends CallOptions {
  /** For a day after a call with this key has succeeded, the same call gets its result and does not run. */
  idempotencyKey?: string | undefined;
  headers?: Readonly<Record<string, string>> | undefined;
  /** The type of the result. */
  returns?: Schema;
}

export interface ActorTimerOptions {
  args?: readonly unknown[];
  /** Repeats the call. */
  everyMs?: number;
  /** It replaces the timer of this name, which is the method's by default. */
  name?: string;
}

/** What its methods ask for is stored with the new state. It takes place once, and not at all if the method throws. */
export interface ActorContext {
  readonly kind: string;
  readonly id: string;
  /** The name of the timer that made the call. */
  readonly timer: string | null;
  /** The same whenever the method runs for this call. Make the idempotency keys of its own calls from it. */
  readonly key: string;
  readonly headers: Readonly<Record<string, string>>;
  /** Aborts after the method's timeout. */
  readonly signal: AbortSignal;
  /** Calls a method of any actor later, without a reply. Calls to one actor arrive in order. */
  tell(kind: string, id: string, method: string, args?: readonly unknown[]): void;
  publish(channel: string, data?: Bytes): void;
  /** Sends an event to a daemon. */
  send(daemon: string, data?: Bytes): void;
  /** Calls `method` of this actor after the delay. */
  setTimer(method: string, delayMs: number, options?: ActorTimerOptions): void;
  cancelTimer(name: string): void;
}

/** The call that this code runs in. Throws outside an actor's method. */
export function currentActor(): ActorContext;

export interface ActorInfo {
  /** KIND/ID, to which permissions and quotas apply. */
  name: string;
  kind: string;
  id: string;
  /** The node that would run a call now. */
  host: string | null;
  /** Of the code that saved the state. */
  version: number;
  stateBytes: number;
  /** Empty in a list, and for a ticket that has only `admin`. */
  state: Buffer;
  timers: string[];
  outputsPending: number;
}

/** A one-way call or a timer that has failed. */
export interface ActorDeadLetter {
  /** KIND/ID#NUMBER */
  name: string;
  kind: string;
  /** Of the actor that was to run it. */
  id: string;
  method: string;
  /** As they were sent, usually a JSON array. Empty for a ticket that has only `admin`. */
  args: Buffer;
  timer: string | null;
  /** KIND/ID of the actor that told it. */
  sender: string | null;
  reason: string;
  failedAtMs: number;
}

export interface ActorHost {
  readonly kind: string;
  /** Resolves when it runs no more calls. */
  readonly closed: Promise<void>;
  /** Sends further calls to other hosts. Running calls still end. */
  close(): void;
  [Symbol.dispose](): void;
}

/** Objects with methods, whose state is stored after each call. See docs/guides/actors.md. */
export interface Actors {
  /** Makes this node a host of `kind`. */
  register(kind: string, Class: ActorClass, options?: CallOptions & ActorOptions): Promise<ActorHost>;
  /** A proxy whose methods work as `call` does, each with `options`. */
  get<T = Record<string, (...args: any[]) => any>>(kind: string, id: string, options?: ActorCallOptions): ActorProxy<T>;
  /**
   * Calls a method. The first call creates the actor, and a call that resolves has changed the state exactly once.
   * Rejects with REMOTE_ERROR if the method threw, which changes nothing, and NOT_FOUND if a new actor has no host.
   */
  call<T = unknown>(
    kind: string, id: string, method: string, args?: readonly unknown[], options?: ActorCallOptions,
  ): Promise<T>;
  /** Reads the stored actor, which needs no host. */
  info(kind: string, id: string, options?: CallOptions): Promise<ActorInfo>;
  /** Deletes the state, timers, outputs and dead letters. A later call creates the actor again. */
  delete(kind: string, id: string, options?: CallOptions): Promise<void>;
  /** The actors of one kind or of all, by name. It reads them in pages. */
  list(options?: CallOptions & { kind?: string }): AsyncIterable<ActorInfo>;
  /**
   * Replaces the stored state, which needs no host. Bytes and text are stored as they are, other values as JSON.
   * `version` is the kind's version that the state is for; by default it stays.
   */
  setState(kind: string, id: string, state: unknown, options?: CallOptions & { version?: number }): Promise<void>;
  /** The one-way calls and timers that have failed, by actor and then the oldest first. It reads them in pages. */
  deadLetters(options?: CallOptions & { kind?: string }): AsyncIterable<ActorDeadLetter>;
  /** Runs a dead letter again. It counts once and is gone, or rejects as `call` does and stays. */
  retry(letter: ActorDeadLetter | string, options?: CallOptions): Promise<void>;
  discard(letter: ActorDeadLetter | string, options?: CallOptions): Promise<void>;
}
