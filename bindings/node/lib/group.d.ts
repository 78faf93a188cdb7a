/** Groups: state machines of the program's own, replicated beside the store. */

import type { Bytes, CallOptions } from './index.js';

export interface Command {
  /** Counted from the group's beginning, with gaps; it only grows. */
  readonly index: bigint;
  /** In nanoseconds since 1970: the same on all members, and never less than that of the command before. */
  readonly timeUnixNs: bigint;
  readonly data: Buffer;
}

/**
 * What a group replicates. Its methods may be async; they are called one after the other, in the same order on all
 * members.
 *
 * The state lives in memory. The machine begins empty: after a restart the engine gives it the state that it saved
 * last, and the commands that came after. So each `openGroup` takes a new one.
 */
export interface StateMachine {
  /**
   * Carries out a command; what it gives, at most `limits.valueBytes`, is what `propose` resolves with. It may depend
   * on nothing but the state and the command: no clock, no random number, nothing outside. One that makes no sense is
   * refused by throwing, on all members alike, before anything is changed: `propose` then fails with INVALID_ARGUMENT
   * and the error's message.
   */
  apply(command: Command): Bytes | void | PromiseLike<Bytes | void>;
  /** Answers a question, and changes nothing. Throwing refuses it, as above. */
  query(question: Buffer): Bytes | PromiseLike<Bytes>;
  /** All of the state, for `load`. Asked for from time to time; when it throws, the log is kept instead. */
  save(): Bytes | PromiseLike<Bytes>;
  /** The state is this from now on. */
  load(state: Buffer): void | PromiseLike<void>;
}

/** The leader of a group, as this node knows it. */
export interface GroupLeader {
  readonly id: string;
  readonly term: bigint;
}

export interface GroupQueryOptions extends CallOptions {
  /** Do not contact other members: no quorum is needed, and the answer may be stale. */
  local?: boolean | undefined;
}

export interface GroupOptions extends CallOptions {
  /**
   * Begin the group: on one node, once; the others join it. A node that had a part in it before goes on from what is on
   * its disk, whatever this says.
   */
  found?: boolean | undefined;
}

/**
 * A node's part in a group.
 *
 * ```js
 * class Sum {
 *   sum = 0;
 *   apply({ data }) { return String(this.sum += Number(data)); }
 *   query() { return String(this.sum); }
 *   save() { return String(this.sum); }
 *   load(state) { this.sum = Number(state); }
 * }
 * const group = await node.openGroup(7n, new Sum(), { found: true });
 * console.log((await group.propose('5')).toString());
 * ```
 *
 * The machine's methods must not wait for the group's, nor for `node.close`: these wait for them. `await using` closes
 * it.
 */
export class Group {
  private constructor();
  readonly id: bigint;
  /**
   * Has a command, at most `limits.valueBytes`, carried out by all members, whoever leads, and resolves with what the
   * leader's machine gave. It is sent once: when it fails with `applied` "maybe" it may have been carried out, and a
   * program that has to know numbers its commands. Fails with INVALID_ARGUMENT (the machine refused it), NOT_FOUND (the
   * group is not open here), LIMIT_EXCEEDED, UNAVAILABLE.
   */
  propose(command: Bytes, options?: CallOptions): Promise<Buffer>;
  /** Asks this node's machine, which has then applied every command that was answered before the call. */
  query(question: Bytes, options?: GroupQueryOptions): Promise<Buffer>;
  /** Waits until a leader has a quorum and this node has caught up. Waits have no default time limit. */
  waitOnline(options?: CallOptions): Promise<GroupLeader>;
  /** Waits until this node is the leader. Fails with NOT_FOUND once the group is closed. */
  waitIsLeader(options?: CallOptions): Promise<GroupLeader>;
  /** Waits for a leader other than the node with id `known`, by default the current leader. */
  waitLeaderChanged(options?: CallOptions & { known?: string | undefined }): Promise<GroupLeader>;
  /**
   * Stops taking part, until it is opened again; its vote counts all the same. The machine is then asked for nothing
   * any more. Idempotent.
   */
  close(options?: CallOptions): Promise<void>;
  /** Takes this node out of the group for good, closes it, and forgets its log and state. */
  leave(options?: CallOptions): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}
