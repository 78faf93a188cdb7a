import type { CallOptions } from '../index.js';
import type { DaemonHandle, SpawnOptions } from './daemon.js';
import type { Job, SubmitOptions } from './jobs.js';
import type { Supervising } from './supervision.js';

export interface ScopeOptions extends CallOptions {
  /** How long its jobs and daemons outlive a dead process: 10,000 by default. */
  leaseMs?: number | undefined;
  /** For the errors of the jobs that it cancels. */
  name?: string | undefined;
  /** It ends by itself after this time. Its operations then fail with DEADLINE_EXCEEDED. */
  deadlineMs?: number | undefined;
}

/**
 * Owns the work that it starts, which ends when it is closed, at its deadline, or when this process dies. Supervisors
 * and groups are made as with `node.daemons`.
 */
export interface Scope extends Pick<Supervising, 'supervise' | 'replicaGroup' | 'forkGroup' | 'standbyGroup'> {
  /** Opens an inner scope, which ends before this one. */
  scope(options?: Omit<ScopeOptions, 'leaseMs'>): Promise<Scope>;
  /** Like `node.jobs.submit`, without `dedupId`. Fails with FENCED once the scope's lease is lost. */
  submit(kind: string, payload?: unknown, options?: SubmitOptions): Promise<Job>;
  /** Like `node.daemons.spawn`. Fails with FENCED once the scope's lease is lost. */
  spawn(kind: string, name: string, options?: SpawnOptions): Promise<DaemonHandle>;
  /**
   * Ends inner scopes, cancels the jobs and waits for their handlers, and then stops the daemons and groups. By default
   * it waits as long as that takes. After an error they still end, in the background.
   */
  close(options?: CallOptions): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}
