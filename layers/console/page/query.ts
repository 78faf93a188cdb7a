// Reads that repeat while their view is visible.
import { useLayoutEffect, useState } from 'preact/hooks';
import { type ApiError, type Parameters, read } from './api';
import type { Replies } from './replies';
import { Store } from './store';

export const ONCE = 0;
const PAUSE_FACTOR = 5; // a slow read waits this many times its duration, so the page cannot keep a cluster busy
const PAUSE_MS_MAX = 30_000;
export const PASSING = ['OFFLINE', 'UNAVAILABLE', 'DEADLINE_EXCEEDED', 'CONNECTION_LOST', 'NOT_LEADER', 'OVERLOADED'];

const wakeUps = new Store(0);
// Repeats all reads now, as after an action.
export const refresh = (): void => wakeUps.set(wakeUps.value + 1);
document.addEventListener('visibilitychange', () => document.hidden || refresh());

// Runs `step` until the returned function is called. It says whether it should run again after the period.
// A step that `probes` is slow while it waits for a dead node, which costs the cluster nothing.
export function poll(periodMs: number, step: (signal: AbortSignal) => Promise<boolean>, probes = false): () => void {
  const stop = new AbortController();
  let timer = 0;
  let running = false;
  let outdated = false;
  const run = async (): Promise<void> => {
    clearTimeout(timer);
    outdated = running;
    if (running) return;
    running = true;
    const began = performance.now();
    const again = await step(stop.signal);
    running = false;
    if (stop.signal.aborted) return;
    if (outdated) return run();
    const took = performance.now() - began;
    const pause = Math.max(periodMs || 3000, Math.min(PAUSE_FACTOR * took, probes ? took : PAUSE_MS_MAX));
    if (again) timer = setTimeout(() => document.hidden || run(), pause);
  };
  const unsubscribe = wakeUps.subscribe(run);
  void run();
  return () => {
    stop.abort();
    clearTimeout(timer);
    unsubscribe();
  };
}

// With both, the data is from before a passing failure.
export type Query<Data> = { data?: Data; error?: ApiError };

// Null parameters ask nothing.
export function useQuery<Route extends keyof Replies>(
  route: Route,
  parameters: Parameters | null = {},
  periodMs = 2000,
): Query<Replies[Route]> {
  const key = JSON.stringify([route, parameters]);
  const [state, setState] = useState<Query<Replies[Route]> & { key?: string }>({});
  useLayoutEffect(() => {
    if (!parameters) return;
    const step = async (signal: AbortSignal): Promise<boolean> => {
      try {
        const data = await read(route, parameters, signal);
        if (!signal.aborted) setState({ key, data });
        return periodMs !== ONCE;
      } catch (caught) {
        const error = caught as ApiError;
        const passing = PASSING.includes(error.code);
        if (!signal.aborted) setState((old) => ({ key, error, data: passing && old.key === key ? old.data : undefined }));
        return passing || periodMs !== ONCE;
      }
    };
    return poll(periodMs, step, route.startsWith('cluster/'));
  }, [key, periodMs]);
  return state.key === key ? state : {};
}
