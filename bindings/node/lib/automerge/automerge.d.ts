// Adapters for @automerge/automerge-repo 2 (layers/docs/README.md). They import nothing from it.
import type { Node, Store } from '../index.js';

export interface AdapterOptions {
  /** Comes before each document's id in its name. The default is `repo/`. */
  prefix?: string | undefined;
  /** Gets each failure that the adapter cannot report to the Repo. The default emits a process warning. */
  onError?: ((error: Error) => void) | undefined;
}

export interface StorageOptions extends Pick<AdapterOptions, 'prefix'> {
  /** Where the Repo's other records are, as ordinary keys. The default is `docs/PREFIX#repo/`. */
  keyPrefix?: string | undefined;
  /** How long a call waits for the cluster. The default is 10 minutes. */
  timeoutMs?: number | undefined;
}

/** Keeps a Repo's documents in `store.docs`. Many Repos may share them. `repo.delete` deletes for all. */
export class AspenStorageAdapter {
  constructor(store: Node | Store, options?: StorageOptions);
  load(key: string[]): Promise<Uint8Array | undefined>;
  save(key: string[], data: Uint8Array): Promise<void>;
  remove(key: string[]): Promise<void>;
  loadRange(prefix: string[]): Promise<{ key: string[], data: Uint8Array }[]>;
  removeRange(prefix: string[]): Promise<void>;
}

/** What a Repo needs of a network adapter. */
interface NetworkAdapter {
  peerId?: any;
  peerMetadata?: any;
  isReady(): boolean;
  whenReady(): Promise<void>;
  connect(peerId: string, peerMetadata?: object): void;
  send(message: any): void;
  disconnect(): void;
  on(event: any, listener: (...given: any[]) => void): this;
  once(event: any, listener: (...given: any[]) => void): this;
  off(event: any, listener?: (...given: any[]) => void): this;
  addListener(event: any, listener: (...given: any[]) => void): this;
  removeListener(event: any, listener?: (...given: any[]) => void): this;
  removeAllListeners(event?: any): this;
  emit(event: any, ...given: any[]): boolean;
  eventNames(): any[];
  listeners(event: any): any[];
  listenerCount(event: any): number;
}

/** Makes the cluster a peer: it checks and stores a Repo's edits, and sends it everyone else's. Reconnects by itself. */
export const AspenSyncAdapter: new (store: Node | Store, options?: AdapterOptions) => NetworkAdapter;

/** Connects Repos directly over channels under the prefix, also without a quorum. It carries ephemeral messages too. */
export const AspenPeerAdapter: new (store: Node | Store, options?: AdapterOptions) => NetworkAdapter;
