import type { CallOptions } from '../index.js';
import type { Reader } from './handle.js';

/** A suspect peer missed a probe and still counts as live. */
export type PeerState = 'alive' | 'suspect' | 'failed' | 'left';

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
}
