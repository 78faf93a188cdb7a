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

/** Something that a ticket has left in the cluster, and that acts without its node. */
export interface Belonging {
  /** Such as schedule, hook or job. */
  readonly kind: string;
  /** Of a schedule or a hook: the job kind, a space and its own name. */
  readonly name: string;
  /** What a revocation does to it: stopped, cancelled or kept. */
  readonly fate: string;
}

/** All of these but `waitRevoked` need the admin permission. */
export interface RevocationMethods {
  /**
   * Revokes a ticket, with everything made from it, or one node, for good. `target` is a ticket, a ticket id or a node
   * id. Fails with INVALID_ARGUMENT if it would cut off a quorum or this node. With `keepWork`, the ticket's
   * schedules, timers and other stored work go on.
   */
  revoke(target: string, options?: CallOptions & { keepWork?: boolean }): Promise<Revocation>;
  /** Removes a member and revokes it, with its ticket unless another member or this node depends on that. */
  revokeMember(nodeId: string, options?: CallOptions): Promise<RevokedMember>;
  /** The revoked tickets and nodes, oldest first. */
  revocations(options?: CallOptions): Promise<Revocation[]>;
  /**
   * What a ticket, or one made from it, has left in the cluster: at most 1,000 entries for jobs, and as many for
   * daemons. `target` is a ticket or its id, revoked or not.
   */
  belongings(target: string, options?: CallOptions): Promise<Belonging[]>;
  /** Waits until this node loses its access, and then fails with PERMISSION_DENIED or GRANT_EXPIRED. */
  waitRevoked(options?: CallOptions): Promise<void>;
}
