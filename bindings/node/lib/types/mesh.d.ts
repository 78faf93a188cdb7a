import type { CallOptions } from '../index.js';
import type { Reader } from './handle.js';
import type { NatStatus, Ping } from './paths.js';

/** A suspect peer missed a probe and still counts as live. */
export type PeerState = 'alive' | 'suspect' | 'failed' | 'left';

/** Typed facts about a node. Nested objects become dotted names, and null removes a capability. */
export interface Capabilities {
  readonly [name: string]: boolean | number | string | readonly string[] | Capabilities | null;
}

/** How a node reaches others and is reached. */
export interface NetworkOptions {
  /** Forwards encrypted packets between nodes that cannot dial each other. */
  relay?: boolean | undefined;
  /** Limits what the relay forwards. */
  relayBytesPerSecond?: number | undefined;
  /** Overrides the detected class; 'off' disables hole punching. */
  nat?: 'open' | 'cone' | 'symmetric' | 'off' | undefined;
  /** Asks the router to forward the node's port, by NAT-PMP or UPnP. */
  portMapping?: boolean | undefined;
  /** Finds members, and lets them be found, by multicast DNS on the local network. */
  mdns?: boolean | undefined;
  /** "host:port" of BitTorrent DHT nodes, through which members are found. */
  dhtBootstrap?: readonly string[] | undefined;
  /** Remembers peers' addresses across restarts. Default: in `dir`, or beside `keyFile`. */
  peersFile?: string | undefined;
  /** The "host:port" for nodes whose UDP is blocked. It makes this node a relay. */
  listenTcp?: string | undefined;
  /** The ws:// or wss:// URL that leads to `listenTcp`. Default: made from the address. */
  advertiseTcp?: string | undefined;
  /** Whose packets a member forwards. Default: 'members', and 'all' with the 0.4 defaults. */
  forward?: 'none' | 'members' | 'all' | undefined;
  /** How long running calls and subscriptions wait for a silent peer. Default: 30,000. */
  silenceTimeoutMs?: number | undefined;
}

/** A node of the mesh. */
export interface Peer {
  readonly id: string;
  readonly state: PeerState;
  readonly tags: readonly string[];
  /** Each is "host:port". */
  readonly addresses: readonly string[];
  /** By dotted names, such as 'gpu.count'. */
  readonly capabilities: Readonly<Record<string, boolean | number | string | readonly string[]>>;
  /** Null without a connection, for this node, and from a watch. */
  readonly roundTripMs: number | null;
  /** Like `program` and `pid`, as the peer states it. Older releases state none. */
  readonly host: string;
  readonly program: string;
  readonly pid: number;
  /** From this node: "direct", "tcp", "relayed" or "local". Empty if it is not connected, and in a watch. */
  readonly path?: string;
}

/** The node has lost the cluster, or has it back. */
export interface ConnectionEvent {
  readonly connected: boolean;
  readonly reason: string;
}

export interface ConnectionMethods {
  /** Delivers an event when no member is reachable, and when one is again. The node reconnects by itself. */
  watchConnection(options?: CallOptions): Promise<Reader<ConnectionEvent>>;
}

/** Selects peers. */
export interface FindOptions extends CallOptions {
  /** A peer must have all of them. */
  tags?: readonly string[] | undefined;
  /** A predicate, such as 'gpu and memory_gib >= 16'. */
  where?: string | undefined;
  /** Leaves out the peers of other tenants; those without a tag tenant=NAME serve all. */
  tenant?: string | undefined;
  /** Likewise for the tag region=NAME. */
  region?: string | undefined;
  /** Lists the best first, by load and round-trip time; otherwise by id. */
  ranked?: boolean | undefined;
  limit?: number | undefined;
  /** Answers from the local catalog, without asking the members first. */
  cached?: boolean | undefined;
}

/** Whether a peer matches a query. */
export interface PeerVerdict {
  readonly id: string;
  readonly matches: boolean;
  /** Why not; otherwise empty. */
  readonly reason: string;
}

/** The nodes of a network, including this one. A client enters the mesh at its first use. */
export interface Mesh {
  /** The known peers in every state. */
  peers(options?: CallOptions): Promise<Peer[]>;
  /** The live peers that meet `options`. */
  find(options?: FindOptions): Promise<Peer[]>;
  /** The peer of `find` that should answer soonest, by its load and round-trip time. */
  best(options?: FindOptions): Promise<Peer | null>;
  /** For each known peer, whether `find` would list it, and if not, why. */
  explain(options?: FindOptions): Promise<PeerVerdict[]>;
  /** Merges `changes` into this node's capabilities. Waits for the rate limit. */
  setCapabilities(changes: Capabilities, options?: CallOptions): Promise<void>;
  /** Replaces the subnet rules, each TAG:LEVELS such as 'region=eu:1'. Needs the admin permission. */
  setSubnetRules(rules: readonly string[], options?: CallOptions): Promise<void>;
  subnetRules(options?: CallOptions): Promise<string[]>;
  /** The subnet of each live node, such as '1.2.0.0', by node id. */
  subnets(options?: CallOptions): Promise<Map<string, string>>;
  /** Delivers a peer when its state or its record changes. A slow reader gets only the latest state of each. */
  watch(options?: CallOptions): Promise<Reader<Peer>>;
  /** Measures one round trip to a node, and says by which path. UNAVAILABLE lists the paths that were tried. */
  ping(node: string, options?: CallOptions): Promise<Ping>;
  /** Asks peers where they see this node, and classifies its NAT. Waits at most a second for them. */
  nat(options?: CallOptions): Promise<NatStatus>;
}
