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

export interface MonitorMethods {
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
