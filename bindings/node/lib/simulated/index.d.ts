import type { App, ClientOptions, Node, Release, Store } from '../index.js';

type ConnectOptions = ClientOptions & { ticket?: string };

/** What fails as one: a program with its timers and nodes, or a member of the cluster. */
export interface Host {
  readonly name: string;
  /** How often its program has been started. */
  readonly starts: number;
}

/** A host, or a node that is on it. A client of `connect` stands for the test's host. */
export type Place = Host | Node | Store;

export type FaultKind =
  'crash' | 'pause' | 'partition' | 'loss' | 'latency' | 'reset' | 'slow-disk' | 'full-disk' | 'cancel';

/** One run of a test. Durations are virtual, and a fault without one lasts until it is undone. */
export interface Simulation {
  readonly seed: number;
  /** Of the cluster. It is also in $ASPEN_TICKET. */
  readonly ticket: string;
  readonly members: readonly Host[];
  /** The member that leads the default store. */
  readonly leader: Host | undefined;
  /** Since the run began. */
  readonly nowMs: number;
  /** A hash of all that has happened so far. */
  readonly trace: string;
  /** Adds a line to the timeline and to the trace. */
  note(line: unknown): void;
  /** Unlike setTimeout, it takes more than 24 days. */
  sleep(ms: number): Promise<void>;
  /** A client for the test, which need not be closed. */
  connect(options?: ConnectOptions): Promise<Node>;
  /**
   * Runs `main(node)`, or an App, on a new host, and again after each restart. Resolves when the program waits for
   * work, or after a second. If `main` returns, the node serves on. If it throws, the test fails; only a transient
   * error of aspen's after a fault restarts the host instead.
   */
  start(main: ((node: Node) => unknown) | App, options?: ConnectOptions & { name?: string }): Promise<Host>;
  /** Injects faults at random while `during` runs, and ends them after it. */
  faults<T>(kinds: 'all' | FaultKind | readonly FaultKind[], during: () => T | Promise<T>): Promise<T>;
  /** Cuts the host's power. It restarts after `downMs`, by default 1000; with Infinity, when `restart` is called. */
  crash(host: Place, downMs?: number): void;
  restart(host: Place): void;
  /** Stops the host's program and nodes, as SIGSTOP would. */
  pause(host: Place, ms?: number): void;
  resume(host: Place): void;
  /** Drops all packets between the two sides. */
  partition(a: Place | readonly Place[], b: Place | readonly Place[], ms?: number): void;
  /** Partitions the host from all others. */
  isolate(host: Place, ms?: number): void;
  /** Ends all partitions. */
  heal(): void;
  fillDisk(host: Place, ms?: number): void;
  freeDisk(host: Place): void;
}

export interface SimulationOptions {
  /** Such as 7, '1..200' or 'exhaustive'. Default: '1..10'. $ASPEN_SIM_SEEDS overrides it. */
  seeds?: number | string;
  /** 1 to 9. Default: 3. */
  members?: number;
  /** A run fails after this much virtual time that could not be skipped. Default: an hour. */
  busyMsMax?: number;
  /** Takes the place of $ASPEN_DEFAULTS during the test. */
  defaults?: Release | undefined;
}

/** Its message has the seed, the faults, the command that replays the run, and the timeline's path. */
export class SimulationFailed extends Error {}

/**
 * Runs `body` on a simulated cluster once for each seed, and more often to shrink a failure.
 * `test` is the context of node:test, or a name. The summary of an exhaustive search goes to the context's
 * `diagnostic`, or else to the console.
 *
 *     test('transfers', (t) => simulate(t, async (simulation) => { ... }));
 */
export function simulate(
  test: { name: string; diagnostic?(message: string): void } | string,
  body: (simulation: Simulation) => unknown,
  options?: SimulationOptions,
): Promise<void>;
