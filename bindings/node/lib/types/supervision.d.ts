import type { DaemonExit, DaemonGroupInfo, DaemonMember, HostInfo } from '../generated/records_gen.js';
import type { Bytes, CallOptions } from '../index.js';
import type { DaemonEventOptions, DaemonHandle } from './daemon.js';
import type { Handle, Reader } from './handle.js';
import type { Job, JobRights } from './jobs.js';

/** A daemon for a supervisor to run, under the name "SUPERVISOR/NAME". */
export interface Child {
  kind: string;
  name: string;
  /** Restart it always (the default), only after a failure, or never. */
  restart?: 'permanent' | 'transient' | 'temporary' | undefined;
  /** Its host needs all of them. */
  tags?: readonly string[] | undefined;
  /** A predicate that its host must match. */
  where?: string | undefined;
  /** The time in which it may finish its event and handle `shutdown`, before its supervisor ends it by force. */
  shutdownMs?: number | undefined;
}

/** A job for a supervisor to run. Each start submits a new job, whose id is `job` in `members()`. */
export interface JobChild extends JobRights {
  /** The job's kind. */
  job: string;
  name: string;
  /** Bytes or a JSON value, of up to 64 KiB. */
  payload?: unknown;
  /** Restart it always, only if it has not succeeded (the default), or never. */
  restart?: 'permanent' | 'transient' | 'temporary' | undefined;
  /** Only a worker that has all of them runs the job. */
  tags?: readonly string[] | undefined;
  /** Failed attempts before the job fails, which is an exit: 1 by default. */
  attemptsMax?: number | undefined;
  /** After so long an attempt fails. */
  attemptTimeoutMs?: number | undefined;
  /** How long a restart waits for the job's handler and its descendants to end: 5,000 by default. */
  shutdownMs?: number | undefined;
}

/** The other side of a link or a monitor: a daemon, its name, or a job. */
export type Party = DaemonHandle | Job | string;

/** A supervisor as the child of another. If it gives up, its parent restarts it. */
export interface Supervisor
  extends Pick<SupervisorOptions, 'strategy' | 'restartsMax' | 'periodMs' | 'backoffMs' | 'backoffMaxMs'> {
  name: string;
  children: readonly (Child | JobChild | Supervisor)[];
}

/** Where and how a group's members run. */
export interface DaemonGroupOptions extends CallOptions {
  /** A member's host needs all of them. */
  tags?: readonly string[] | undefined;
  /** A predicate that a member's host must match. */
  where?: string | undefined;
  /** KEY: spreads the members over the values of the hosts' tags KEY=VALUE. */
  spread?: string | undefined;
  /** The members' events are not logged. Not for standby groups. */
  volatile?: boolean | undefined;
}

/** How a supervisor restarts its children. */
export interface SupervisorOptions extends Omit<DaemonGroupOptions, 'tags' | 'where'> {
  /** Restart the child alone (the default), all children, or the child and those after it. */
  strategy?: 'one_for_one' | 'one_for_all' | 'rest_for_one' | undefined;
  /** It gives up after more restarts than this (5) within `periodMs` (60,000). */
  restartsMax?: number | undefined;
  periodMs?: number | undefined;
  /** The delay before a restart doubles from this (100) to `backoffMaxMs` (10,000). */
  backoffMs?: number | undefined;
  backoffMaxMs?: number | undefined;
}

export type { DaemonExit, DaemonGroupInfo, DaemonMember, HostInfo };

/** A supervisor, or a replica, fork or standby group. Closing the handle does not stop it. */
export interface DaemonGroup extends Handle {
  readonly name: string;
  readonly kind: string;
  /** Calls the running members in turn, or always the same one for a `key`. Not for supervisors. */
  call(data: Bytes, options?: DaemonEventOptions & { key?: Bytes | undefined }): Promise<Buffer>;
  /** Like `call`, without waiting for the reply. */
  send(data: Bytes, options?: DaemonEventOptions & { key?: Bytes | undefined }): Promise<void>;
  info(options?: CallOptions): Promise<DaemonGroupInfo>;
  /** The members in order. Reach one with `node.daemons.get(member.name)`. */
  members(options?: CallOptions): Promise<DaemonMember[]>;
  /** Resizes a replica or standby group. Shrinking deletes the last replicas and their state. */
  resize(size: number, options?: CallOptions): Promise<void>;
  /** Starts a further child of a supervisor. The name "INNER/NAME" gives it to the nested supervisor INNER. */
  add(child: Child | JobChild | Supervisor, options?: CallOptions): Promise<void>;
  /** Shuts down the child that was added by this name, and deletes it with its state and its own children. */
  remove(child: string, options?: CallOptions): Promise<void>;
  /** Makes a supervisor that gave up start its children again. */
  resume(options?: CallOptions): Promise<void>;
  /** Deletes it, with its members and their state. */
  stop(options?: CallOptions): Promise<void>;
}

/** The methods of a daemon handle that concern exits. */
export interface Supervised {
  /** When one of the two exits abnormally, so does the other. With `trap`, this one gets `onExit` instead. */
  link(other: Party, options?: CallOptions & { trap?: boolean | undefined }): Promise<void>;
  unlink(other: Party, options?: CallOptions): Promise<void>;
  /** Calls this daemon's `onExit` when `other` exits. */
  monitor(other: Party, options?: CallOptions): Promise<void>;
  demonitor(other: Party, options?: CallOptions): Promise<void>;
  /** Monitors the daemon from this program. If it has exited, that exit comes first. The last is "stopped". */
  exits(options?: CallOptions): Promise<Reader<DaemonExit>>;
  /** Makes the daemon exit with the reason "killed". Its state is kept. */
  kill(message?: string, options?: CallOptions): Promise<void>;
  /** Starts a daemon that has exited, with its state. */
  resume(options?: CallOptions): Promise<void>;
}

/** The methods of `node.daemons` for supervisors, groups and hosts. */
export interface Supervising {
  /**
   * Starts the children in order, and restarts them when they throw, exit or lose their host. It does not wait for a
   * child that is a job, or for the children after one.
   */
  supervise(
    name: string, children: readonly (Child | JobChild | Supervisor)[], options?: SupervisorOptions,
  ): Promise<DaemonGroup>;
  /** Keeps `size` daemons "NAME/0", "NAME/1", ... running and evenly spread. Each has its own state. */
  replicaGroup(kind: string, name: string, size: number, options?: DaemonGroupOptions): Promise<DaemonGroup>;
  /** Starts `size` daemons "NAME/0", "NAME/1", ... from one snapshot of `parent`. */
  forkGroup(
    parent: DaemonHandle | string, name: string, size: number, options?: DaemonGroupOptions): Promise<DaemonGroup>;
  /** Starts the daemon `name` with `size - 1` warm copies. If its host fails, the most current one takes over. */
  standbyGroup(kind: string, name: string, size: number, options?: DaemonGroupOptions): Promise<DaemonGroup>;
  /** Looks up a supervisor or a group. Fails with NOT_FOUND. */
  group(name: string, options?: CallOptions): Promise<DaemonGroup>;
  /** All supervisors and groups, by name. */
  groups(options?: CallOptions): Promise<DaemonGroupInfo[]>;
  /** The live hosts and the cordoned nodes. This and the next three need the admin permission. */
  hosts(options?: CallOptions): Promise<HostInfo[]>;
  /** Keeps further daemons off a node, and pauses its drain. */
  cordon(nodeId: string, options?: CallOptions): Promise<void>;
  /** Ends a cordon or a drain. */
  uncordon(nodeId: string, options?: CallOptions): Promise<void>;
  /**
   * Cordons a node and waits until its daemons have migrated. `timeoutMs` limits the time without progress. After an
   * error the node keeps draining until `uncordon`.
   */
  drain(nodeId: string, options?: CallOptions & { progress?: ((host: HostInfo) => void) | undefined }): Promise<void>;
}
