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
}

/** A node of the mesh. */
export interface Peer {
  readonly id: string;
  readonly state: PeerState;
  readonly tags: readonly string[];
  /** Each is "host:port". */
  readonly addresses: readonly string[];
}

/** The nodes of a network, including this one. A client enters the mesh at its first use. */
export interface Mesh {
  /** The known peers in every state. */
  peers(options?: CallOptions): Promise<Peer[]>;
  /** The live peers that have all of `tags`. */
  find(options?: CallOptions & { tags?: readonly string[] | undefined }): Promise<Peer[]>;
  /** Delivers a peer when its state, addresses or tags change. A slow reader gets only the latest state of each. */
  watch(options?: CallOptions): Promise<Reader<Peer>>;
  /** Measures one round trip to a node, and says by which path. UNAVAILABLE lists the paths that were tried. */
  ping(node: string, options?: CallOptions): Promise<Ping>;
  /** Asks peers where they see this node, and classifies its NAT. Waits at most a second for them. */
  nat(options?: CallOptions): Promise<NatStatus>;
}
