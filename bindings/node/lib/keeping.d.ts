/** What keeps a store in order: quotas, backups and their verification. */

import type { ErrorCode } from './index.js';

/** What all keys with a prefix may come to, and do. */
export interface Quota {
  readonly prefix: Buffer;
  /** Of keys and values; null: any. */
  readonly bytesMax: number | null;
  /** Null: any. */
  readonly keysMax: number | null;
  readonly bytes: number;
  readonly keys: number;
  /** Keys that were there before are still being counted; until then it refuses nothing. */
  readonly counting: boolean;
  /** Absent if it covers only keys. */
  readonly covers?: 'all';
  /** `bytes` by kind of data (keys, queues, ...), if it covers all. */
  readonly use?: Readonly<Record<string, number>>;
}

export interface QuotaLimits {
  /** Of keys and values. Default, and null: any. One of the two must be there. */
  bytesMax?: number | null | undefined;
  /** Default, and null: any. */
  keysMax?: number | null | undefined;
  /** With 'all', `bytesMax` also limits the prefix's queues, collections, jobs, daemons, logs and blobs. */
  covers?: 'keys' | 'all' | undefined;
}

/** A backup's manifest. */
export interface BackupManifest {
  readonly revision: number;
  readonly keys: number;
  readonly bytes: number;
  readonly [name: string]: unknown;
}

/** What a look at all of a directory has found. */
export interface Verification {
  readonly kind: 'node' | 'backup';
  readonly path: string;
  /** Nothing is wrong with it. */
  readonly ok: boolean;
  readonly problems: readonly { readonly code: ErrorCode; readonly message: string }[];
  readonly [name: string]: unknown;
}
