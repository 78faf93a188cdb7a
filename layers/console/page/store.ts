import { useLayoutEffect, useState } from 'preact/hooks';

// A value that outlives views. A component that calls use() is drawn again when it changes.
export class Store<T> {
  private readonly listeners = new Set<() => void>();

  constructor(public value: T) {}

  set(value: T): void {
    this.value = value;
    for (const listener of [...this.listeners]) listener();
  }

  subscribe(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  use(): T {
    const [, redraw] = useState({});
    useLayoutEffect(() => this.subscribe(() => redraw({})), [this]);
    return this.value;
  }
}
