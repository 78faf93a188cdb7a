import type { CallOptions } from '../index.js';
import type { LocalOptions } from './collections.js';
import type { Reader } from './handle.js';

/** One instance of a service. */
export interface Endpoint {
  readonly address: string;
  readonly metadata: Readonly<Record<string, string>>;
  readonly healthy: boolean;
  /** In a watch: it was deregistered, or its lease expired. */
  readonly removed: boolean;
  /** In a lookup or a watch by prefix. */
  readonly service?: string;
}

export interface EndpointOptions extends CallOptions {
  metadata?: Readonly<Record<string, string>> | undefined;
  /** True by default. */
  healthy?: boolean | undefined;
  /** How long the endpoint outlasts a dead node; 10 s by default. */
  ttlMs?: number | undefined;
  /** This node checks the endpoint's health: `tcp`, `http`, or a tcp:// or http:// URL. */
  probe?: string | undefined;
  /** 5 s by default. */
  probeIntervalMs?: number | undefined;
}

export type LookupOptions = LocalOptions & { includeUnhealthy?: boolean | undefined };

/** The addresses of services outside the mesh. */
export interface Registry {
  /** Adds or replaces an endpoint, until it is deregistered or this node closes. */
  register(service: string, address: string, options?: EndpointOptions): Promise<void>;
  /** Fails with NOT_FOUND if this node did not register it. */
  deregister(service: string, address: string, options?: CallOptions): Promise<void>;
  /** The healthy endpoints, sorted by address. */
  lookup(service: string, options?: LookupOptions): Promise<Endpoint[]>;
  /** The same for all services whose names start with `prefix`, sorted by service first. */
  lookupPrefix(prefix: string, options?: LookupOptions): Promise<Endpoint[]>;
  /** Delivers the current endpoints, and then each one that is added, changed or removed. */
  watch(service: string, options?: CallOptions): Promise<Reader<Endpoint>>;
  /** The same for all services whose names start with `prefix`, including later ones. */
  watchPrefix(prefix: string, options?: CallOptions): Promise<Reader<Endpoint>>;
}
