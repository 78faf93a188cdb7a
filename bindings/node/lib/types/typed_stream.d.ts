import type { CallOptions } from '../index.js';
import type { Message, PublishOptions, SubscribeOptions, Subscription } from './channel.js';
import type { Handle } from './handle.js';
import type { Infer, Schema } from './schema.js';

/** A message of a typed stream. Its `data` is JSON, whichever encoding the producer chose. */
export interface TypedMessage<T> extends Message {
  /** Reading it throws BAD_REQUEST, with the path in `field`, if the value has another type. The stream goes on. */
  readonly value: T;
  /** The value as another type, such as that of a snapshot. */
  decode<const S extends Schema>(schema: S): Infer<S>;
}

export type Consumer<T> = Subscription<TypedMessage<T>>;

/** A subscription as a producer's node sees it. */
export interface ConsumerInfo {
  readonly node: string;
  readonly subscription: number;
  readonly state: 'active' | 'denied' | 'tags' | 'subnet' | 'consumer_limit';
  readonly sent: number;
  readonly sentBytes: number;
  readonly dropped: number;
  readonly queuedBytes: number;
}

export interface ProduceOptions extends CallOptions {
  encoding?: 'json' | 'cbor';
  /** A node id. Makes a direct stream, which waits for that node's consumer. */
  to?: string;
  /** Only consumers on nodes with these tags; `!tag`: without it. */
  consumerTags?: readonly string[];
  /** Further consumers wait for a place. */
  consumersMax?: number;
  /** The egress limit, for all consumers together. */
  bytesPerSecond?: number;
}

/** The sending end of a typed stream. */
export interface Producer<T> extends Handle {
  /** Like `publish`. Rejects with BAD_REQUEST if the value does not match the schema. */
  send(value: T, options?: PublishOptions): Promise<void>;
  sendMany(values: Iterable<T>, options?: PublishOptions): Promise<void>;
  /**
   * Sets the state after all values sent so far. A new consumer gets it, and then every later value. Set a new one
   * before those reach 32 MiB; `send` fails with LIMIT_EXCEEDED then.
   */
  setSnapshot(state: unknown, options?: CallOptions): Promise<void>;
  consumers(options?: CallOptions): Promise<ConsumerInfo[]>;
  /** Resolves when `count` consumers (by default one) are active. Has no default timeout. */
  waitForConsumers(count?: number, options?: CallOptions): Promise<void>;
}

/** The methods of a Node for typed streams. The name of a stream is its channel. */
export interface TypedStreamMethods {
  produce<const S extends Schema>(name: string, schema: S, options?: ProduceOptions): Promise<Producer<Infer<S>>>;
  consume<const S extends Schema>(pattern: string, schema: S, options?: SubscribeOptions): Promise<Consumer<Infer<S>>>;
}
