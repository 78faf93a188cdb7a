// Connect's types for `import` and for `require` do not fit each other. So these take them as a parameter, and
// index.d.mts and index.d.ts each give their own.
import type { CallContext, RpcOptions, ServeOptions } from '../index.js';

type ConnectTypes = Record<'router' | 'interceptor' | 'contextValues' | 'binaryOptions', unknown>;

/** Connect's options for both sides. */
export interface MessageOptions<C extends ConnectTypes> {
  interceptors?: C['interceptor'][];
  binaryOptions?: Partial<C['binaryOptions']>;
  /** At most 4 MiB, which is the default. */
  readMaxBytes?: number;
  writeMaxBytes?: number;
  /** Ignored: messages are binary and not compressed. */
  jsonOptions?: unknown;
  acceptCompression?: unknown;
  compressMinBytes?: number;
}

type Routing = 'routing' | 'key' | 'provider' | 'tags' | 'where';
type Retries = 'attemptsMax' | 'backoffMs' | 'breakerFailures' | 'breakerCooldownMs';

/** aspen's options for choosing a provider and for retries apply to every call. */
export interface TransportOptions<C extends ConnectTypes> extends MessageOptions<C>, Pick<RpcOptions, Routing | Retries> {
  /** A service's name. Health checks and reflection then concern its servers, and one that is not serving gets no new calls. */
  target?: string;
  /** Without it or a call's `timeoutMs`, a call has no deadline. */
  defaultTimeoutMs?: number;
  /** Wait for a provider until the deadline, instead of failing with `Code.Unavailable`. */
  waitForReady?: boolean;
  useBinaryFormat?: true;
  /** Ignored: the node manages its connections. */
  sendCompression?: unknown;
  pingIntervalMs?: number;
  pingIdleConnection?: boolean;
  pingTimeoutMs?: number;
  idleConnectionTimeoutMs?: number;
}

/** The aspen call behind a Connect call. `caller` is the id of the calling node, which the handshake has verified. */
export type Call = Pick<CallContext, 'caller' | 'headers' | 'idempotencyKey' | 'permission'>;

/** The limits of `concurrencyMax` and `queueMax` apply to each service. */
export interface ServerOptions<C extends ConnectTypes>
  extends MessageOptions<C>, Pick<ServeOptions, 'concurrencyMax' | 'queueMax' | 'graceMs'> {
  routes: (router: C['router']) => void;
  /** Gives each call its context values. */
  contextValues?: (call: Call) => C['contextValues'];
  /** A call with a longer timeout fails with `Code.InvalidArgument`. */
  maxTimeoutMs?: number;
  /** Aborts the signals of the running handlers. */
  shutdownSignal?: AbortSignal;
  /** Only the meaning of gRPC is served. */
  grpc?: true;
  grpcWeb?: false;
  connect?: false;
  requireConnectProtocolHeader?: boolean;
}

export interface Server extends AsyncDisposable {
  /**
   * Withdraws the services, and waits until their running calls have ended. After `graceMs` it cancels them; the default
   * is that of `serve`, or else an hour. It may be repeated with a shorter time, and 0 cancels them at once.
   */
  stop(options?: { graceMs?: number }): Promise<void>;
}
