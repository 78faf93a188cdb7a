import type { CallOptions } from '../index.js';

/** A stored document. */
export interface DocumentInfo {
  name: string;
  /** New each time that the name is created. */
  id: string;
  /** The hashes of its latest changes, as Automerge's `getHeads` gives them. */
  heads: string[];
  changes: number;
  /** Changes that are stored, but lack one that they depend on. */
  waiting: number;
  bytes: number;
}

export interface DocumentChanges extends DocumentInfo {
  /** Changes or a whole document, for Automerge's `loadIncremental`. */
  data: Buffer;
}

/**
 * An Automerge document (layers/docs/README.md). Reads fail with NOT_FOUND until something is written. Once the handle
 * has seen the document, its calls fail with FENCED if another one replaces that under the same name.
 */
export interface Document {
  /** Its current value. */
  json(options?: CallOptions): Promise<any>;
  info(options?: CallOptions): Promise<DocumentInfo>;
  /** Merges changes or a saved document. Errors, which store nothing: BAD_REQUEST (damaged), LIMIT_EXCEEDED. */
  apply(changes: Uint8Array | readonly Uint8Array[], options?: CallOptions): Promise<DocumentInfo>;
  /** The whole document with its history, for Automerge's `load`. */
  save(options?: CallOptions): Promise<Buffer>;
  /** What a copy with these heads lacks. */
  changes(since: readonly string[], options?: CallOptions): Promise<DocumentChanges>;
  /** Sets a JSON value at a JSON pointer, such as `/tasks/0/title`. `/tasks/-` appends. */
  set(path: string, value: unknown, options?: CallOptions): Promise<DocumentInfo>;
  /** Removes the value at a JSON pointer, if there is one. */
  unset(path: string, options?: CallOptions): Promise<DocumentInfo>;
  /** Merges a message of Automerge's sync protocol, and gives the answer. */
  sync(message: Uint8Array, options?: CallOptions): Promise<Buffer>;
  /** Waits for the document to exist, and follows its values. Errors: NOT_FOUND, if it is deleted. */
  watch(options: CallOptions & { json: true }): AsyncGenerator<DocumentInfo & { value: any }, void>;
  /** The same for its changes after `since`. */
  watch(options?: CallOptions & { since?: readonly string[] | undefined }): AsyncGenerator<DocumentChanges, void>;
  /** Stores it as one snapshot, which keeps the history. Writes also do so when it is due. */
  compact(options?: CallOptions & { dropWaiting?: boolean | undefined }): Promise<DocumentInfo>;
  /** Deletes it with its history. False if it did not exist. */
  delete(options?: CallOptions): Promise<boolean>;
}

/** The cluster's Automerge documents. `aspen/automerge` has adapters for automerge-repo. */
export interface Docs {
  /** A handle for a document, which need not exist yet. */
  open(name: string): Document;
  /** The documents whose names start with `prefix`. */
  list(prefix?: string, options?: CallOptions): Promise<DocumentInfo[]>;
}
