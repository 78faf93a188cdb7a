import type { Bytes, CallOptions } from '../index.js';
import type { Reader } from './handle.js';

/** A message that a subscription received. */
export interface Message {
  readonly channel: string;
  readonly data: Buffer;
  /** The publisher's node id. */
  readonly publisher: string;
  /** Counts the publisher's messages on all channels since it was opened, from 1. */
  readonly sequence: bigint;
  /** How many of this publisher's messages were lost just before this one. */
  readonly missed: number;
}

/** Delivers each publisher's messages in order. One that stops reading can lose messages: see `missed`. */
export type Subscription = Reader<Message>;

/** The methods of a Node for channels. A channel name is segments joined by `/`. */
export interface ChannelMethods {
  /** Resolves when the message, at most 4 MiB, is queued for every subscriber. */
  publish(channel: string, data: Bytes, options?: CallOptions): Promise<void>;
  /** Publishes a batch in order. After a failure none of it is queued. */
  publishMany(channel: string, messages: Iterable<Bytes>, options?: CallOptions): Promise<void>;
  /** Resolves when the subscribers' nodes have everything that this node published before. */
  flush(options?: CallOptions): Promise<void>;
  /** Resolves when known publishers have the subscription. `*` matches one segment, a final `>` one or more. */
  subscribe(pattern: string, options?: CallOptions): Promise<Subscription>;
}
