import type { CallOptions } from '../index.js';

export interface Health {
  /** Degraded: the store works, but a member needs attention. Unhealthy: no quorum, or it cannot store data. */
  state: 'healthy' | 'degraded' | 'unhealthy';
  /** The cause of an unhealthy state comes first. */
  problems: string[];
}

/** A result of a diagnostic check. */
export interface Finding {
  check: string;
  verdict: 'ok' | 'warning' | 'failure';
  /** The member concerned, or empty. */
  node: string;
  detail: string;
  remedy: string;
}

export interface MetricsOptions extends CallOptions {
  /** `self` (the default), `members`, `peers` (all other nodes) or a node id. */
  of?: string;
}

/** A pending operation, a running handler or something that is held. */
export interface Activity {
  /** Counts the rows of its listing, from 1. */
  id: number;
  /** The id of the handler that started it, or of what it is below in the engine. */
  parent: number | null;
  /** An `unknown` row is a gap in the listing, and `awaits` has the reason. */
  kind: 'operation' | 'handler' | 'hold' | 'region' | 'task' | 'obligation' | 'unknown';
  /** Such as `lock_acquire` for an operation, `job` for a handler and `lock` for a hold. */
  name: string;
  /** Its name or key, or empty. */
  object: string;
  /** Empty for the default store. */
  store: string;
  ageMs: number;
  /** Until its deadline. */
  timeLeftMs: number | null;
  /** For people; the wording may change. */
  awaits: string;
  /** The program's thread or coroutine, if that is known. */
  task: string | null;
  /** The node that called a handler. */
  caller: string | null;
  node: string;
  host: string;
  program: string;
  pid: number;
}

export interface InspectOptions extends CallOptions {
  /** `self` (the default), `all`, or a node id or its beginning. */
  of?: string;
  /** Lists the engine's regions, tasks and obligations instead. */
  engine?: boolean;
}

export interface MonitorMethods {
  /** What nodes are doing; each row is followed by its children. It needs no quorum. Another team's node needs `admin`. */
  inspect(options?: InspectOptions): Promise<Activity[]>;
  /** Asks every member to confirm the quorum. An unreachable member is a result, not an error. */
  health(options?: CallOptions): Promise<Health>;
  /** Rejects with UNAVAILABLE and the cause unless this node can use the store now. */
  checkReady(options?: CallOptions): Promise<void>;
  /** Runs the checks of `aspen doctor`. */
  diagnose(options?: CallOptions): Promise<Finding[]>;
  /** Metrics in Prometheus's text format. */
  metrics(options?: MetricsOptions): Promise<string>;
}

export type LogLevel = 'debug' | 'info' | 'warn' | 'error';

export interface LogRecord {
  time: Date;
  level: LogLevel;
  message: string;
}

/**
 * Calls back with the engine's log lines of at least `level` (default: info), for all nodes of the process. It replaces
 * an earlier call or `logToStderr`, and does not keep the process alive. An exception becomes a process warning.
 */
export function logToCallback(callback: (record: LogRecord) => unknown, level?: LogLevel | 'off'): void;
