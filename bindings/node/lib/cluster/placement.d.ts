/** Where the replicas and leaders of named stores and event logs are. */

import type { CallOptions } from '../index.js';

/** Where a store, a log or a Raft group is. Nodes are given by their ids. */
export interface Placement {
  readonly name: string;
  /** That it should have. */
  readonly replicas: number;
  /** That should hold a replica. */
  readonly nodes: readonly string[];
  /** Null: no member says that it leads. */
  readonly leader: string | null;
  /** Of `nodes`, those whose replica is being copied. */
  readonly adding: readonly string[];
  /** That hold a replica until the move ends. */
  readonly removing: readonly string[];
  readonly pinnedNodes: readonly string[];
  readonly pinnedLeader: string | null;
  /** About the disk space of one replica; 0 without a leader. */
  readonly bytes: number;
  /** The Raft log entries that its slowest replica lacks; 0 without a leader. */
  readonly lag: number;
}

/** What survived of a named store or a program's Raft group. */
export interface Recovery {
  /** The member whose replica was used. */
  readonly source: string;
  /** Of the last write that survived. */
  readonly time: Date | null;
  /** Of its voters. */
  readonly survivors: number;
  readonly voters: number;
  /** What may be missing, for people. */
  readonly warning: string;
}

export interface PlacementListOptions extends CallOptions {
  /** Default: 'store'. */
  kind?: 'store' | 'log' | 'group' | undefined;
}

export interface PlacementOptions extends CallOptions {
  /** Default: 'store'. */
  kind?: 'store' | 'log' | undefined;
}

/** Pins that these do not name stay. */
export interface MoveOptions extends PlacementOptions {
  /** Replace the pinned nodes; at most one for each replica. */
  to?: readonly string[] | undefined;
  /** Replaces the pinned leader, which also holds a replica. */
  leader?: string | undefined;
  /** First removes all pins. */
  unpin?: boolean | undefined;
}
