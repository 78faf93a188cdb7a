import type { CallOptions } from '../index.js';

export interface DryRunOptions extends CallOptions {
  /** Only show the effect. */
  dryRun?: boolean | undefined;
}

export interface ForceOptions extends DryRunOptions {
  /** evict, restart, cutover, abort, accept and quarantine: the daemon's name. */
  target?: string | undefined;
  /** evict: the new host; by default the best one. */
  to?: string | undefined;
  /** freeze: from 1 s to a day; by default 10 minutes. */
  durationMs?: number | undefined;
  /** operators: how many must sign; 0 removes the requirement. */
  required?: number | undefined;
  /** operators: at most 16 public keys. */
  keys?: readonly string[] | undefined;
  /** Until the request expires: at most 7 days; by default an hour. */
  lifetimeMs?: number | undefined;
}

/** A request and, from `effect` on, the leader's answer. */
export interface ForcedAction {
  /** What operators sign. */
  readonly request: string;
  readonly network: string;
  readonly action: string;
  readonly target: string;
  /** The other signed arguments, for people. */
  readonly arguments: string;
  readonly expiresUnixMs: bigint;
  readonly effect: string;
  /** The first 1,000 daemons that it affects. */
  readonly daemons: readonly string[];
  readonly daemonsTotal: number;
  /** The signatures that it needs. */
  readonly required: number;
  readonly signers: readonly string[];
  readonly applied: boolean;
}

/** A queue, a collection, a job kind, a service of the registry, or a lock or another coordination object. */
export interface ObjectInfo {
  /** Such as lock, queue, map, service or job-kind. */
  readonly kind: string;
  readonly name: string;
  readonly storedBytes: number;
  /** Its holders, waiters, workers or endpoints. */
  readonly claims: number;
}

/** An administrative action that was carried out. */
export interface AuditEntry {
  readonly revision: bigint;
  readonly timeUnixMs: bigint;
  /** The node that asked for it. */
  readonly by: string;
  /** The id of that node's ticket; empty for the founder. */
  readonly ticket: string;
  readonly action: string;
  readonly target: string;
  readonly detail: string;
  readonly signers: readonly string[];
}

/** `generateKey`, `inspect` and `sign` need no network. The other methods need the admin permission. */
export interface Admin {
  /** If signatures are required, pass `dryRun`, have the result's `request` signed, and `submit` it. */
  force(
    action: 'evict' | 'restart' | 'cutover' | 'abort' | 'accept' | 'quarantine' | 'freeze' | 'thaw' | 'operators',
    options?: ForceOptions,
  ): Promise<ForcedAction>;
  /** Carries out a signed request. Fails with ALREADY_EXISTS if it has been carried out before. */
  submit(request: string, signatures: readonly string[], options?: DryRunOptions): Promise<ForcedAction>;
  /** Decodes a request, to see what a signature would allow. */
  inspect(request: string, options?: CallOptions): Promise<ForcedAction>;
  /** An operator's signature of the request. */
  sign(request: string, secret: string, options?: CallOptions): Promise<string>;
  /** A new public and secret key, which are stored nowhere. */
  generateKey(options?: CallOptions): Promise<{ readonly key: string; readonly secret: string }>;
  /** `required` of these public keys must sign each forced action. */
  operators(options?: CallOptions): Promise<{ readonly required: number; readonly keys: readonly string[] }>;
  /** The administrative actions, oldest first: the latest 1,000 of each kind. */
  audit(options?: CallOptions): Promise<AuditEntry[]>;
  /** Everybody's objects whose names start with `prefix`: first job kinds, then the others, each by name. */
  objects(prefix?: string, options?: CallOptions): Promise<ObjectInfo[]>;
  /** Deletes an object with all that it stores, and ends its claims. Fails with NOT_FOUND or WRONG_KIND. */
  removeObject(kind: string, name: string, options?: CallOptions): Promise<void>;
  /** Makes the keys with `prefix` read-only, except for writes that are fenced by `lock`. `null` ends that. */
  protect(prefix: string, lock: string | null, options?: CallOptions): Promise<void>;
}
