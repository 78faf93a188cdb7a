/** A node reaches itself by a local path. */
export type PathKind = 'direct' | 'relayed' | 'local' | 'tcp';

export type NatClass = 'unknown' | 'open' | 'cone' | 'symmetric';

/** One round trip to a peer. */
export interface Ping {
  readonly node: string;
  /** Without the time to connect. */
  readonly roundTripMs: number;
  readonly path: PathKind;
  /** The "host:port" of a direct path, or the URL at which this node reaches the first hop. */
  readonly address: string | undefined;
  /** The node ids of a relayed path, the nearest first. */
  readonly relays: readonly string[];
}

/** How other nodes see this one. The counters start when the node opens. */
export interface NatStatus {
  readonly nat: NatClass;
  /** The class was set by the node's `nat` option. */
  readonly manual: boolean;
  readonly localAddresses: readonly string[];
  readonly observedAddresses: readonly string[];
  /** The home relays, through which any peer reaches this node. */
  readonly relays: readonly string[];
  /** One of off, searching, nat-pmp and upnp, or "failed: " and the cause. */
  readonly portMapping: string;
  readonly mappedAddress: string | undefined;
  readonly relayedConnections: number;
  /** Moves of a connection to a relay, or to another one. */
  readonly fallbacks: number;
  readonly punchAttempts: number;
  readonly punchSuccesses: number;
  readonly forwardedBytes: number;
  /** Over the relay's rate, or for a full queue. */
  readonly droppedPackets: number;
}
