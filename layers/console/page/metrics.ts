// The cluster's metrics, sampled while the page is visible. Rates go by each node's own clock, so a late answer
// distorts none.
import { type ApiError, read } from './api';
import { poll } from './query';
import type { Samples } from './replies';
import { Store } from './store';

export const HISTORY_SECONDS = 600;
const NAMES = `node_uptime_ns store_requests_total disk_sync_ns_sum disk_sync_ns_count disk_free_bytes
  rpc_served_total rpc_failed_total channels_sent_total channels_received_total daemon_running daemon_events_total
  daemon_migrating jobs_ready jobs_failed_retained jobs_succeeded_total jobs_failed_total queues_dead
  actors_dead`.split(/\s+/);

type ByLabel = Map<string, number>;
export const sum = (values: ByLabel): number => [...values.values()].reduce((all, one) => all + one, 0);

export class Reading {
  readonly time = Date.now() / 1000;

  constructor(
    readonly nodes: Samples,
    readonly before: Samples | undefined,
    readonly readMs: number | null,
  ) {}

  values(name: string): ByLabel {
    return this.combine(name, (_node, _label, value) => value);
  }

  rates(name: string): ByLabel {
    return this.combine(name, (node, label, value) => {
      const then = this.before?.[node];
      const seconds = (this.nodes[node].node_uptime_ns?.[''] - (then?.node_uptime_ns?.[''] ?? NaN)) / 1e9;
      const earlier = then?.[name] && Object.hasOwn(then[name], label) ? then[name][label] : 0;
      return seconds > 0 ? Math.max(value - earlier, 0) / seconds : 0;
    });
  }

  // Every member reports all jobs and queues. Other metrics add up.
  private combine(name: string, measure: (node: string, label: string, value: number) => number): ByLabel {
    const all: ByLabel = new Map();
    for (const [node, metrics] of Object.entries(this.nodes)) {
      for (const [label, value] of Object.entries(metrics[name] ?? {})) {
        const [old, one] = [all.get(label) ?? 0, measure(node, label, value)];
        all.set(label, /^(actors|jobs|queues)_/.test(name) ? Math.max(old, one) : old + one);
      }
    }
    return all;
  }
}

const total = (name: string) => (reading: Reading) => sum(reading.rates(name));
export const FIGURES = {
  requests: total('store_requests_total'),
  calls: total('rpc_served_total'),
  failedCalls: total('rpc_failed_total'),
  messages: total('channels_sent_total'),
  events: total('daemon_events_total'),
  jobs: total('jobs_succeeded_total'),
  failedJobs: total('jobs_failed_total'),
  readMs: (reading: Reading) => reading.readMs,
  syncMs: (reading: Reading) => total('disk_sync_ns_sum')(reading) / total('disk_sync_ns_count')(reading) / 1e6 || null,
};
export type Figure = keyof typeof FIGURES;
export type Point = { time: number } & Record<Figure, number | null>;

export const metrics = new Store<{ latest?: Reading; history: Point[]; error?: ApiError }>({ history: [] });

// A named store's leader reports its jobs and queues as stores_NAME, with the label STORE/LABEL.
const isStored = (name: string): boolean => /^(jobs|queues)_/.test(name);

// The label without its store, or nothing if it is another store's. Those of daemons are LABEL@store=STORE.
function ownLabel(name: string, label: string, store: string): string | undefined {
  if (name.startsWith('stores_')) return label.startsWith(`${store}/`) ? label.slice(store.length + 1) : undefined;
  const [bare, marked = ''] = label.split('@store=');
  return !name.startsWith('daemon_') || !label ? label : marked === store ? bare : undefined;
}

function inStore(nodes: Samples, store: string): Samples {
  const own: Samples = {};
  for (const [node, all] of Object.entries(nodes)) {
    own[node] = {};
    for (const [name, values] of Object.entries(all)) {
      const labelled = Object.entries(values).map(([label, value]) => [ownLabel(name, label, store), value]);
      own[node][name.replace(/^stores_/, '')] = Object.fromEntries(labelled.filter(([label]) => label !== undefined));
    }
  }
  return own;
}

export function sampleMetrics(store: string): () => void {
  const names = NAMES.map((name) => (store && isStored(name) ? `stores_${name}` : name)).join();
  const step = async (signal: AbortSignal): Promise<boolean> => {
    const { latest: before, history } = metrics.value;
    if (before && Date.now() / 1000 - before.time < 1) return true; // too soon for a steady rate
    try {
      const nodes = inStore((await read('cluster/metrics', { names, timeout_ms: 4500 }, signal)).nodes, store);
      const ready = await read('cluster/ready', { timeout_ms: 3000 }, signal).catch(() => null);
      if (signal.aborted) return false;
      const latest = new Reading(nodes, before?.nodes, ready?.latency_ms ?? null);
      const figures = Object.entries(FIGURES).map(([name, figure]) => [name, figure(latest)]);
      const points = before ? [{ time: latest.time, ...Object.fromEntries(figures) }] : [];
      metrics.set({ latest, history: [...history.filter(({ time }) => time > latest.time - HISTORY_SECONDS), ...points] });
    } catch (error) {
      if (!signal.aborted) metrics.set({ history, error: error as ApiError });
    }
    return true;
  };
  const stop = poll(2000, step, true);
  return () => {
    stop();
    metrics.set({ history: [] });
  };
}
