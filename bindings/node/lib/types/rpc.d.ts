import type { CallOptions } from '../index.js';
import type { Handle } from './handle.js';

/** The call that a handler is answering. */
export interface CallContext {
  /** The caller's node id. */
  readonly caller: string;
  /** Aborted when the call is cancelled, times out or fails, and when the node closes. */
  readonly signal: AbortSignal;
  /** Until the caller's deadline; Infinity for a stream without one. */
  readonly timeLeftMs: number;
}

/**
 * Answers a call. `request` is a Buffer or parsed JSON. The result is the reply or a promise of it; a generator or
 * another async iterable streams its items at the caller's pace. An exception reaches the caller as a RemoteError.
 */
export type Handler = (request: any, context: CallContext) => unknown;

/** A service that this node provides. After `close()`, running handlers have 5 s to answer. */
export interface Service extends Handle {
  readonly name: string;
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
  serve(name: string, handlers: Readonly<Record<string, Handler>>, options?: CallOptions): Promise<Service>;
  /**
   * Calls "service.method", waiting for a provider until the timeout. Fails with REMOTE_ERROR, or NOT_FOUND for an
   * unknown method. The error's `applied` says whether the handler may have run.
   */
  call<Reply = unknown>(target: string, request?: unknown, options?: CallOptions): Promise<Reply>;
  /**
   * Calls a method that replies in parts. The call starts at the first read, and leaving the loop cancels it.
   * `timeoutMs` limits the whole stream; without it only the wait for a provider is limited.
   */
  callStream<Part = unknown>(target: string, request?: unknown, options?: CallOptions): AsyncGenerator<Part, void>;
  /** Lists the services of the mesh. */
  services(options?: CallOptions): Promise<ServiceInfo[]>;
}
