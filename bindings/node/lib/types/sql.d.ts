import type { CallOptions } from '../index.js';

/** An integer beyond 2^53 is a bigint. */
export type SqlValue = null | number | bigint | string | Buffer;
export type SqlParameter = SqlValue | boolean | Uint8Array;

/** `timeoutMs` covers the whole query; by default it may work for 60 s. */
export interface SqlOptions extends CallOptions {
  /** Reads the store as it was then. */
  revision?: number | undefined;
  /** The most rows that it may read, or give. */
  rowsMax?: number | undefined;
  /** In bytes. */
  memoryMax?: number | undefined;
  /** Whether servers run it. */
  federate?: 'auto' | 'always' | 'never' | undefined;
  cache?: boolean | undefined;
}

/** What a query did. */
export interface SqlSummary {
  /** Of the store, if the query read it. */
  revision: number | null;
  rows: number;
  rowsRead: number;
  cached: boolean;
  /** The nodes that ran it, if it was federated. */
  servers: string[];
  /** The partial aggregates that were merged. */
  slices: number;
  /** From those servers. */
  bytesReceived: number;
}

/** The rows of a query, which can be read once. Leaving the loop cancels the query. */
export interface SqlRows extends AsyncIterable<SqlValue[]> {
  readonly columns: string[];
  /** May be undefined until the iteration has ended. */
  readonly summary: SqlSummary | undefined;
  toArray(): Promise<SqlValue[][]>;
  /** Cancels the query. */
  close(): Promise<void>;
}

export interface SqlMethods {
  /**
   * Runs a SELECT on the cluster's tables, and resolves once it has its first rows. `params` is an array for `?`, or an
   * object for `:name`. Errors: INVALID_ARGUMENT (with the position), LIMIT_EXCEEDED, DEADLINE_EXCEEDED, COMPACTED.
   */
  sql(
    query: string,
    params?: readonly SqlParameter[] | Readonly<Record<string, SqlParameter>>,
    options?: SqlOptions,
  ): Promise<SqlRows>;
}
