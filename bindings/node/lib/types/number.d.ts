import type { CallOptions } from '../index.js';

/** A signed 64-bit integer that starts at 0. */
export interface Counter {
  readonly name: string;
  /** Adds `delta`, by default 1, and returns the new value. Fails with LIMIT_EXCEEDED instead of overflowing. */
  add(delta?: number | bigint, options?: CallOptions): Promise<bigint>;
  get(options?: CallOptions): Promise<bigint>;
  set(value: number | bigint, options?: CallOptions): Promise<void>;
  /** Frees the counter's name. */
  delete(options?: CallOptions): Promise<void>;
}

export interface SequenceOptions extends CallOptions {
  /** How many numbers the node reserves at once. Default: 100. */
  block?: number | undefined;
}

/** Unique numbers, from 1, with gaps. */
export interface Sequence {
  readonly name: string;
  /** The next number of this node's block. */
  next(options?: CallOptions): Promise<bigint>;
  /** Reserves `count` consecutive numbers and returns the first. */
  reserve(count: number, options?: CallOptions): Promise<bigint>;
}

export interface RateLimiterOptions extends CallOptions {
  /** The bucket's size. Default: one second's tokens. */
  burst?: number | undefined;
}

export interface TokenOptions extends CallOptions {
  /** Default: 1. */
  count?: number | undefined;
}

/** A token bucket that all nodes share. */
export interface RateLimiter {
  readonly name: string;
  /** Waits for the tokens. Fails at once if they would come after `timeoutMs`, which has no default. */
  acquire(options?: TokenOptions): Promise<void>;
  /** Takes the tokens if the bucket has them now. */
  tryAcquire(options?: TokenOptions): Promise<boolean>;
}

export interface NumberMethods {
  counter(name: string): Counter;
  sequence(name: string, options?: SequenceOptions): Sequence;
  /** `rate` is in tokens per second. */
  rateLimiter(name: string, rate: number, options?: RateLimiterOptions): RateLimiter;
}
