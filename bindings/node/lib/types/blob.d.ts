import type { CallOptions } from '../index.js';
import type { Handle } from './handle.js';

/** A stored blob. */
export interface BlobInfo {
  /** BLAKE3 in hex, as b3sum prints it. */
  readonly digest: string;
  readonly size: number;
  /** The copies wanted; 0 if it is only in outside storage. */
  readonly replicas: number;
  /** The members that have a full copy. */
  readonly holders: string[];
  readonly pins: string[];
  /** STORE:PATH of a linked blob. */
  readonly location: string | null;
  /** Its erasure code, such as "4+2". */
  readonly code: string | null;
  /** The members that have a shard. */
  readonly shardHolders: string[];
}

export interface BlobPutOptions extends CallOptions {
  /** 1 to 7. By default three, or all members of a smaller cluster. */
  replicas?: number | undefined;
  /** An erasure code such as "4+2", instead of `replicas`. */
  code?: string | undefined;
  /** The name of the pin that keeps the blob; "default" by default. */
  pin?: string | undefined;
  /** Of the pin; by default it lasts until it is removed. */
  ttlMs?: number | undefined;
  /** The digest is published here once the blob is durable. */
  channel?: string | undefined;
}

/** Of one node, until it closes. */
export interface BlobSettings extends CallOptions {
  /** Of this member's copies; at first, the free space of its disk. */
  capacityBytes?: number | undefined;
  /** Of chunks in memory; at first, 32 MiB. */
  cacheBytes?: number | undefined;
  /** Until a failed member's copies are replaced; at first, 30 s. */
  repairAfterMs?: number | undefined;
}

/** An open blob. `for await` and `pipeline()` yield all of it in chunks, and then close it. */
export interface BlobReader extends Handle, AsyncIterable<Buffer> {
  readonly digest: string;
  readonly size: number;
  /** Verified bytes; fewer than `length` only at the end. By default with the options of `open`. */
  read(offset?: number, length?: number, options?: CallOptions): Promise<Buffer>;
}

/**
 * Large immutable objects, addressed by their BLAKE3 digest in hex. A blob is kept while it has a pin. `timeoutMs`
 * applies to each part of a large transfer.
 */
export interface Blobs {
  /** Stores bytes or a stream, and gives the digest once it is durable. Fails with QUOTA_EXCEEDED without space. */
  put(
    data: Uint8Array | string | Iterable<Uint8Array | string> | AsyncIterable<Uint8Array | string>,
    options?: BlobPutOptions,
  ): Promise<string>;
  /** The verified bytes of a blob, or of a range. Fails with NOT_FOUND, or CORRUPT if no copy is intact. */
  get(
    digest: string,
    options?: CallOptions & { offset?: number | undefined, length?: number | undefined },
  ): Promise<Buffer>;
  open(digest: string, options?: CallOptions): Promise<BlobReader>;
  stat(digest: string, options?: CallOptions): Promise<BlobInfo>;
  /** The blobs that this node may read, by digest. */
  list(options?: CallOptions): AsyncIterable<BlobInfo>;
  /** Keeps a blob for `ttlMs` or for ever. An existing pin of that name is only ever extended. */
  pin(digest: string, name?: string, options?: CallOptions & { ttlMs?: number | undefined }): Promise<BlobInfo>;
  /** Removes a pin, if the blob has it. Members delete a blob that has had no pin for a day. */
  unpin(digest: string, name?: string, options?: CallOptions): Promise<BlobInfo>;
  /** Changes a blob to an erasure code, to an object in `outside` storage, or else to full copies. It stays readable. */
  convert(
    digest: string,
    options?: Omit<BlobPutOptions, 'pin' | 'ttlMs' | 'channel'> & { outside?: string | undefined },
  ): Promise<BlobInfo>;
  /** Deletes the blobs that have had no pin for `graceMs`, by default 0. */
  gc(options?: CallOptions & { graceMs?: number | undefined }): Promise<{ blobs: number, bytes: number }>;
  /** Adds a blob whose bytes stay in outside storage, at "STORE:PATH", and gives its digest. */
  link(location: string, options?: Omit<BlobPutOptions, 'replicas' | 'code'>): Promise<string>;
  /** Provides the outside storage `store` from the files under `directory`, until the handle or the node is closed. */
  serveFiles(store: string, directory: string, options?: CallOptions): Promise<Handle>;
  configure(settings: BlobSettings): Promise<void>;
}
