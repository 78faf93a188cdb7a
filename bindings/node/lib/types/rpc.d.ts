import type { AspenError, Bytes, CallOptions } from '../index.js';
import type { Handle } from './handle.js';
import type { Infer, Returns, Schema } from './schema.js';

/** Pass it as a call's option `metadata`. The call fills it, also if it fails. */
export class ReplyMetadata {
  /** `onHeaders` is called when a streaming call that is being read gets its headers, its first part or a clean end. */
  constructor(onHeaders?: () => void);
  /** A stream has them by its first part. */
  readonly headers: Readonly<Record<string, string>>;
  /** They come with the reply's end. */
  readonly trailers: Readonly<Record<string, string>>;
}

/**
 * The options of an RPC call. `timeoutMs` may be Infinity. For a stream, retries and the breaker apply until a provider
 * accepts it.
 */
export interface RpcOptions extends CallOptions {
  /** Passed to the handler. Inside a handler, `traceparent` and `tracestate` default to those of its call. */
  headers?: Readonly<Record<string, string>>;
  routing?: 'round_robin' | 'least_loaded' | 'nearest';
  /** Calls with the same key go to the same provider. */
  key?: string;
  /** Use only the node with this id. */
  provider?: string;
  /** Use only nodes that have all of these tags. */
  tags?: readonly string[];
  /** Use only nodes that match this predicate. */
  where?: string;
  /** Allows repeating a call that may have run. */
  idempotencyKey?: string;
  /** Attempts, including the first. */
  attemptsMax?: number;
  attemptTimeoutMs?: number;
  /** The longest wait before the first retry: 50 by default, then doubling. */
  backoffMs?: number;
  /** When a second provider is asked. Needs `idempotencyKey`. */
  hedgeAfterMs?: number;
  /** After this many failures in a row, calls fail with UNAVAILABLE for `breakerCooldownMs` (5000 by default). */
  breakerFailures?: number;
  breakerCooldownMs?: number;
  /** Fail with UNAVAILABLE instead of waiting for a provider. */
  failFast?: boolean;
  metadata?: ReplyMetadata;
  /** Decodes the reply, or each of its parts. One that does not fit is a BAD_REQUEST error. */
  returns?: Schema;
}

/** The options of `callAll`. `tags` and `where` choose the providers. */
export interface CallAllOptions extends Omit<RpcOptions, 'routing' | 'key' | 'provider' | 'hedgeAfterMs' | 'metadata'> {
  /** How many replies are enough; by default 'all'. */
  need?: 'all' | number;
}

/**
 * What one provider answered to `callAll`. `error` is what `call` would have failed with. With `maybeIncomplete`, the
 * members did not answer in time, so the list may lack new providers. The metadata is not enumerable.
 */
export type Reply<Value = unknown> = Pick<AspenError, 'headers' | 'trailers' | 'remoteMessage'> & (
  | { readonly node: string, readonly value: Value, readonly error: undefined, readonly maybeIncomplete?: boolean }
  | { readonly node: string, readonly value: undefined, readonly error: AspenError, readonly maybeIncomplete?: boolean });

/** Operations that `work` starts, now or later, do not inherit the handler's deadline, and may outlive its call. */
export function detached<Result>(work: () => Result): Result;

/** The options of a service. */
export interface ServeOptions extends CallOptions {
  /** How many handlers run at once. `queueMax` further calls wait, and the rest are shed with OVERLOADED. */
  concurrencyMax?: number;
  queueMax?: number;
  /** The time that running calls get after a close: by default 5000, or 2000 when the node closes. */
  graceMs?: number;
  /** A handler's own calls get its deadline, and are cancelled when its call ends. See `detached`. */
  inheritDeadline?: boolean;
  /**
   * The same for all of a handler's operations, such as reads, writes and waits for locks. It is on with the defaults
   * of 0.4, unless `inheritDeadline` is false.
   */
  inheritLifetime?: boolean;
  /** A handler's stack trace goes to the caller, as well as to standard error. */
  sendStacks?: boolean;
}

/**
 * A call that streams in both directions. Closing it, or leaving a `for await` loop over it, cancels the call. A loop ends
 * quietly if its own body closes the call, and with CANCELLED if a timer, a listener or another task does.
 */
export interface Duplex<Sent = unknown, Received = unknown> extends Handle, AsyncIterable<Received> {
  /**
   * Sends a part, waiting while the handler is 1 MiB behind. After a timeout the part stays queued. Once the call has
   * ended it fails with the call's error, or with CANCELLED if the handler has finished.
   */
  send(part: Sent, options?: CallOptions): Promise<void>;
  /** Ends the request. The rest of the reply can still be read. */
  finish(options?: CallOptions): Promise<void>;
  next(): Promise<IteratorResult<Received, void>>;
}

/** Throw it in a handler: the caller gets a RemoteError with this `status`, 1 to 65535. */
export class StatusError extends Error {
  constructor(status: number, message?: string);
  readonly status: number;
}

/**
 * Throw it in a handler that has had no effect: the call moves to another provider. The call fails with UNAVAILABLE if
 * none takes it, if its request is streamed, or if its streamed reply has begun.
 */
export class RetryElsewhere extends Error {
  constructor(message?: string);
}

/** The call that a handler is answering. */
export interface CallContext {
  /** The caller's node id. */
  readonly caller: string;
  readonly headers: Readonly<Record<string, string>>;
  /** The same in every attempt of a call. */
  readonly idempotencyKey: string | undefined;
  /** Aborted when the call is cancelled, times out or fails, and when the node closes. */
  readonly signal: AbortSignal;
  /** Until the caller's deadline; Infinity for a call without one. */
  readonly timeLeftMs: number;
  /** Whether the caller takes a reply in parts. */
  readonly streamsReply: boolean;
  /** Gives the reply its headers. It throws INVALID_ARGUMENT the second time, and after the first part. */
  sendHeaders(headers: Readonly<Record<string, string>>): void;
  /** Replaces the trailers, which the caller gets with the reply's end or the error. */
  setTrailers(trailers: Readonly<Record<string, string>>): void;
  /** Where the caller's ticket has a permission, such as 'kv-read'. Fails with CANCELLED once the call has ended. */
  permission(permission: string): Promise<{ readonly prefixes: readonly Buffer[], allows(name: Bytes): boolean }>;
}

/**
 * Answers a call. `request` is a Buffer or parsed JSON. A streamed request is an async iterable of them.
 * The result is the reply or a promise of it; a generator or another async iterable streams its items at the caller's
 * pace. An exception reaches the caller as a RemoteError.
 */
export type Handler = (request: any, context: CallContext) => unknown;

/**
 * What `typed` makes; the property exists only for the type checker. It has no call signature, so that in a union with a
 * plain handler that one's parameters are still inferred.
 */
export interface TypedHandler<Context> {
  readonly '~context': (context: Context) => void;
}

/**
 * A handler of a method, a job, a workflow or a queue that gets its payload decoded by `schema`. One that does not fit
 * is a BAD_REQUEST error with the field's name, and is not retried.
 */
export function typed<const S extends Schema, Context = CallContext>(
  schema: S, handler: (request: Infer<S>, context: Context) => unknown,
): ((payload: any, context: Context) => unknown) & TypedHandler<Context>;

/** The same for each part of a streamed request. */
export function typedParts<const S extends Schema>(
  schema: S, handler: (parts: AsyncIterable<Infer<S>>, context: CallContext) => unknown,
): Handler;

/** A service that this node provides. After `close()`, running handlers have a grace period to answer. */
export interface Service extends Handle {
  readonly name: string;
  /**
   * Closes the service, and waits until its running calls have ended or the grace period is over. `graceMs` counts from
   * now and replaces an earlier grace period; 0 ends the calls at once.
   */
  drain(options?: CallOptions & { graceMs?: number }): Promise<void>;
}

/** A service of the mesh. */
export interface ServiceInfo {
  readonly name: string;
  readonly methods: readonly string[];
  /** The ids of the live nodes that provide it. */
  readonly providers: readonly string[];
}

/** The methods of a Node for RPC. Buffers, typed arrays and ArrayBuffers travel raw, anything else as JSON. */
export interface RpcMethods {
  /**
   * Provides a service, and keeps the process running, until the service or the node is closed. Up to 4,096 calls run
   * concurrently; further callers retry. Fails with ALREADY_EXISTS if this node serves `name` already.
   */
  serve(name: string, handlers: Readonly<Record<string, Handler>>, options?: ServeOptions): Promise<Service>;
  /**
   * Calls "service.method", waiting for a provider until the timeout. Fails with REMOTE_ERROR, or NOT_FOUND for an
   * unknown method. The error's `applied` says whether the handler may have run. A request that is a generator or an
   * async iterable is sent in parts, with `timeoutMs` as in `callStream`.
   */
  call<const S extends Schema>(target: string, request: unknown, options: RpcOptions & Returns<S>): Promise<Infer<S>>;
  call<Reply = unknown>(target: string, request?: unknown, options?: RpcOptions): Promise<Reply>;
  /**
   * Calls every provider, and gives each one's value or error. A late provider's error is DEADLINE_EXCEEDED. With a
   * number for `need`, it gives the first that many values and cancels the other calls, or fails as `call` does when too
   * many have failed.
   */
  callAll<const S extends Schema>(target: string, request: unknown, options: CallAllOptions & Returns<S>):
    Promise<Reply<Infer<S>>[]>;
  callAll<Value = unknown>(target: string, request?: unknown, options?: CallAllOptions): Promise<Reply<Value>[]>;
  /**
   * Calls a method that replies in parts. The call starts at the first read, and leaving the loop cancels it.
   * `timeoutMs` limits the whole stream; without it only the wait for a provider is limited.
   */
  callStream<const S extends Schema>(target: string, request: unknown, options: RpcOptions & Returns<S>):
    AsyncGenerator<Infer<S>, void>;
  callStream<Part = unknown>(target: string, request?: unknown, options?: RpcOptions): AsyncGenerator<Part, void>;
  /** Starts a call that streams in both directions. `timeoutMs` and `signal` govern the whole call. */
  callDuplex<const S extends Schema>(target: string, options: RpcOptions & Returns<S>): Promise<Duplex<unknown, Infer<S>>>;
  callDuplex<Sent = unknown, Received = unknown>(target: string, options?: RpcOptions): Promise<Duplex<Sent, Received>>;
  /** Lists the services of the mesh. */
  services(options?: CallOptions): Promise<ServiceInfo[]>;
}
