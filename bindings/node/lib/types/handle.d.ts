import type { CallOptions } from '../index.js';

/** Something to close, with `close()` or a `using` declaration. Closing does not wait and can be repeated. */
export interface Handle {
  close(): void;
  [Symbol.dispose](): void;
}

/**
 * A sequence of items for one reader at a time. A `for await` loop ends when the reader or its node is closed, and
 * leaving the loop closes the reader. The `signal` that it was opened with also cancels its reads.
 */
export interface Reader<T> extends Handle, AsyncIterable<T> {
  /** Waits for an item, by default without a time limit; null once closed. A timeout or an abort loses nothing. */
  next(options?: CallOptions): Promise<T | null>;
}
