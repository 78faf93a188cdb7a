import type { CallOptions } from '../index.js';

/** A revoked ticket or node. */
export interface Revocation {
  /** A ticket id (ticket-...) or a node id. */
  readonly id: string;
  /** The node that asked for it. */
  readonly by: string;
  readonly timeUnixMs: bigint;
}

/** What was revoked with a removed member. */
export interface RevokedMember {
  /** The node's id, then its ticket's if that was revoked. */
  readonly revoked: readonly string[];
  /** Why its ticket was not revoked; otherwise empty. */
  readonly warning: string;
}

/** All of these need the admin permission. */
export interface RevocationMethods {
  /**
   * Revokes a ticket, with everything made from it, or one node, for good. `target` is a ticket, a ticket id or a node
   * id. Fails with INVALID_ARGUMENT if it would cut off a quorum or this node.
   */
  revoke(target: string, options?: CallOptions): Promise<Revocation>;
  /** Removes a member and revokes it, with its ticket unless another member or this node depends on that. */
  revokeMember(nodeId: string, options?: CallOptions): Promise<RevokedMember>;
  /** The revoked tickets and nodes, oldest first. */
  revocations(options?: CallOptions): Promise<Revocation[]>;
}
