import type { Bytes, CallOptions } from '../index.js';
import type { Reader } from './handle.js';
import type { TypedStreamMethods } from './typed_stream.js';

/** A message that a subscription received. */
export interface Message {
  readonly channel: string;
  /** Like other small Buffers, it can share up to 8 KiB with others: use `data.buffer` only with `byteOffset`. */
  readonly data: Buffer;
  /** The publisher's node id. */
  readonly publisher: string;
  /** Changes when the publisher restarts. */
  readonly session: bigint;
  /** Counts the publisher's messages on all channels since it was opened, from 1. */
  readonly sequence: bigint;
  /** How many of this publisher's messages were lost just before this one. */
  readonly missed: number;
  readonly kind: 'live' | 'retained' | 'snapshot' | 'redelivered';
  readonly headers: Readonly<Record<string, string>>;
  /** Of a daemon's output; otherwise empty. */
  readonly cause: Buffer;
}

export interface PublishOptions extends CallOptions {
  headers?: Readonly<Record<string, string>>;
  /** False: reject with BACKPRESSURE instead of waiting for a slow subscriber. */
  wait?: boolean;
}

/** What became of one message. A queue group counts as one subscription. */
export interface PublishReport {
  readonly attempted: number;
  readonly delivered: number;
  /** A reason is `denied`, `tags`, `queue_full`, `closed` or `unconfirmed`. */
  readonly refused: { readonly node: string, readonly reason: string }[];
}

export interface FlushOptions extends CallOptions {
  /** Also wait until reliable queue groups have acknowledged the messages. */
  handled?: boolean;
  /** Whether `handled` waits for a queue group whose last subscriber has just closed. */
  emptyGroups?: 'skip' | 'wait';
}

export interface SubscriptionLimits {
  /** By default `ordered`. */
  delivery?: 'lossy' | 'ordered' | 'reliable' | undefined;
  /** What happens when the queue of unread messages is full. */
  overflow?: 'block' | 'drop_oldest' | 'drop_newest' | 'disconnect' | undefined;
  /** By default and at most 16 MiB. */
  queueBytes?: number;
  queueMessages?: number;
}

export interface SubscribeOptions extends SubscriptionLimits, CallOptions {
  /** A queue group: each message goes to one member. */
  group?: string;
  /** Only this node's messages. */
  publisher?: string;
  /** Only from nodes with these tags; `!tag`: without it. */
  publisherTags?: readonly string[];
  /** False: skip the messages that a policy keeps for late joiners. */
  retained?: boolean;
  /** How often it gets a message that it answers with `nack`. Default: 5. */
  attemptsMax?: number;
}

/** The rules for the channels that match a pattern. `delivery` is a default; the other limits are imposed. */
export interface ChannelPolicy extends SubscriptionLimits {
  /** A permission that publishers need as well, such as `admin`. */
  publishPermission?: string;
  publishTags?: readonly string[];
  subscribePermission?: string;
  subscribeTags?: readonly string[];
  /** The last messages of each channel that late joiners get. */
  retain?: number;
  /** A predicate that publishers must match. */
  publishWhere?: string;
  subscribeWhere?: string;
  /** Where messages go besides the publisher's subnet. Default: everywhere. */
  visibility?: 'global' | 'subnet_local' | 'parent_visible' | 'exported';
  /** With the visibility 'exported': subnets, such as '1.2'. */
  exportTo?: readonly string[];
}

export interface SubscriptionStatistics {
  readonly delivered: number;
  readonly deliveredBytes: number;
  /** Lost messages, including those after the last one read. */
  readonly missed: number;
  readonly queued: number;
  readonly queuedBytes: number;
  readonly publishers: number;
}

/** Delivers each publisher's messages in order. By default, one that stops reading can lose some: see `missed`. */
export interface Subscription<M = Message> extends Reader<M> {
  /** In a reliable queue group, acknowledges the last message. Asking for the next one does so too. */
  ack(options?: CallOptions): Promise<void>;
  /**
   * In a reliable queue group, has the last message delivered again after a delay. After `attemptsMax` attempts, or
   * with `giveUp`, it is dropped, and its publisher's `flush({ handled: true })` fails.
   */
  nack(options?: CallOptions & { giveUp?: boolean }): Promise<void>;
  /**
   * Stops new messages. Unlike after `close`, iteration ends only after those that were sent already. In a reliable
   * queue group it ends at the next read, and the unread messages go to other members.
   */
  drain(options?: CallOptions): Promise<void>;
  statistics(options?: CallOptions): Promise<SubscriptionStatistics>;
}

/** The methods of a Node for channels. A channel name is segments joined by `/`. */
export interface ChannelMethods extends TypedStreamMethods {
  /** Resolves when the message, at most 4 MiB, is queued for every subscriber. */
  publish(channel: string, data: Bytes, options?: PublishOptions): Promise<void>;
  /** Publishes a batch in order. After a failure none of it is queued. */
  publishMany(channel: string, messages: Iterable<Bytes>, options?: PublishOptions): Promise<void>;
  /** Publishes a message and waits for each subscriber's node to accept or refuse it. */
  publishReport(channel: string, data: Bytes, options?: PublishOptions): Promise<PublishReport>;
  /** Resolves when the subscribers' nodes have everything that this node published before. */
  flush(options?: FlushOptions): Promise<void>;
  /** Resolves when known publishers have the subscription. `*` matches one segment, a final `>` one or more. */
  subscribe(pattern: string, options?: SubscribeOptions): Promise<Subscription>;
  /** Creates or replaces the policy for a pattern. Needs the admin permission. */
  setChannelPolicy(pattern: string, policy?: ChannelPolicy & CallOptions): Promise<void>;
  removeChannelPolicy(pattern: string, options?: CallOptions): Promise<void>;
  channelPolicies(options?: CallOptions): Promise<(ChannelPolicy & { pattern: string })[]>;
}
