import type {
  HookInfo, JobEvent, JobFailure, JobInfo, JobKindInfo as KindCounts, JobLogLine, JobWait, ScheduleInfo,
} from '../generated/records_gen.js';
import type { Bytes, CallOptions } from '../index.js';
import type { LossOptions } from './defaults.js';
import type { Worker } from './queue.js';
import type { Infer, Returns, Schema } from './schema.js';
import type { Party } from './supervision.js';
import type { StepPolicy, Workflow } from './workflow.js';

/** Throw it in a job's handler to fail the job without further attempts. */
export class PermanentError extends Error {}

export type JobState = JobInfo['state'];

/** The options of a job, and of the jobs of a schedule or a hook. */
export interface JobOptions extends CallOptions {
  /** -100 to 100; higher runs first. */
  priority?: number;
  /** Only a worker that has all of them runs the job. */
  tags?: string[];
  /** Failed attempts before the job fails. Default: 3. */
  attemptsMax?: number;
  /** The delay before the first retry, which then doubles. Default: 1,000. */
  backoffMs?: number;
  /** After so long an attempt fails. */
  attemptTimeoutMs?: number;
  /** How long the finished job is kept. Default: a day. */
  retentionMs?: number;
}

export interface JobRights {
  /** The job's permissions, as for a ticket. With this or the next two, even if empty, it gets no other rights. */
  allow?: readonly string[];
  /** Its secrets, each VARIABLE=VAULT/NAME. */
  secrets?: readonly string[];
  /** Its paths, each PATH or PATH:rw. */
  paths?: readonly string[];
}

export interface SubmitOptions extends JobOptions, JobRights {
  delayMs?: number;
  /** While a job with this id is retained, it is returned instead. */
  dedupId?: string;
  /** While an unfinished job has this id, it is returned instead. */
  activeId?: string;
  /** A signal that the returned job gets in the same write. */
  withSignal?: readonly [name: string, value?: unknown];
  /** Jobs that must succeed first. */
  after?: (Job | string)[];
  /** Passed to the handler. */
  headers?: Readonly<Record<string, string>>;
}

export interface JobListOptions extends CallOptions {
  kind?: string;
  state?: JobState;
  /** With an order: 1,000 by default, and at most 10,000. */
  limit?: number;
  /** Only jobs that were submitted then or later. */
  since?: Date;
  /** Only jobs that were submitted earlier. */
  before?: Date;
  /** By the time of submission, across kinds. Default: by kind and number. */
  order?: 'newest' | 'oldest';
}

/** The timeout is 10 minutes by default. */
export interface PurgeOptions extends CallOptions {
  /** Default: all three. */
  state?: 'succeeded' | 'failed' | 'cancelled';
  /** Only jobs that finished earlier. */
  before?: Date;
}

/** Give either `everyMs` or `cron`. */
export interface ScheduleOptions extends JobOptions, JobRights {
  everyMs?: number;
  cron?: string;
  /** Of `cron`, such as Europe/Berlin. Default: UTC. */
  timeZone?: string;
  /** How the ticks of an outage fire. Default: once. */
  missed?: 'once' | 'skip' | 'all';
  /** With 'skip', a tick submits nothing while the last job is unfinished. Default: allow. */
  overlap?: 'allow' | 'skip';
  /** Among the kind's schedules. Default: "default". */
  name?: string;
}

/** Give either `prefix` or `members`. */
export interface HookOptions extends JobOptions {
  prefix?: Bytes;
  members?: boolean;
  /** Among the kind's hooks. Default: "default". */
  name?: string;
}

export interface JobWorkerOptions extends CallOptions {
  /** Default: 1. */
  concurrency?: number;
  /** If this process dies, its jobs are retried after so long. Default: 10 s. */
  leaseMs?: number;
  /** Stored with the kind. A job without `attemptsMax` is retried for so long. */
  retryForMs?: number | undefined;
  /** Stored with the kind. A failed job is kept for at least so long. */
  failedRetentionMs?: number;
  /** In addition to the node's. */
  tags?: string[];
}

/** docs/reference/defaults.md has each release's defaults. */
export interface WorkflowOptions extends JobWorkerOptions, LossOptions {
  /** A run whose recorded steps do not fit the handler pauses. Otherwise the run takes the new steps. */
  strict?: boolean;
  /** What a strict replay compares: only the names of steps and waits, also payloads and races, or also lost waits. */
  replayChecks?: 'names' | 'all' | 'deep' | undefined;
  /** The policy of the steps without one. */
  stepPolicy?: StepPolicy | 'none' | 'retry' | undefined;
  /** What follows an unexpected error of the handler. */
  onError?: 'compensate' | 'pause' | undefined;
  /** Whether the workflow gets a step's value in its JSON form, or with its Dates, BigInts, Maps, Sets and undefined. */
  stepValues?: 'json' | 'typed' | undefined;
  /**
   * With 'unwind', a wait that leaves the worker rejects with an error named Suspended. With 'drop', no `catch` or
   * `finally` block runs, except at a lone wait of a workflow that is not strict.
   */
  onWait?: 'unwind' | 'drop' | undefined;
  /** Whether a signal that does not fit `returns` fails its wait. Default: as the defaults say. */
  badSignals?: 'raise' | 'skip' | undefined;
}

export type ChildOptions = Omit<JobOptions, keyof CallOptions> & JobRights;

export type { HookInfo, JobEvent, JobFailure, JobInfo, JobLogLine, JobWait, ScheduleInfo };

/** How many retained jobs of a kind are in each state. */
export type JobKindInfo = Readonly<KindCounts>;

/** A handle to a job. Every method fails with NOT_FOUND once the job's retention has ended. */
export interface Job {
  readonly id: string;
  /** Waits for the result, by default without a time limit. Errors: REMOTE_ERROR if the job failed, CANCELLED. */
  result<const S extends Schema>(options: CallOptions & Returns<S>): Promise<Infer<S>>;
  result(options?: CallOptions): Promise<unknown>;
  /** Cancels the job and asks its handler to stop. False if it had ended or was ending. */
  cancel(options?: CallOptions): Promise<boolean>;
  /**
   * When this job or `other` exits abnormally, so does the other. A job is then cancelled. With `trap`, this workflow
   * gets the signal "exit" instead.
   */
  link(other: Party, options?: CallOptions & { trap?: boolean | undefined }): Promise<void>;
  unlink(other: Party, options?: CallOptions): Promise<void>;
  /** Sends this workflow the signal "exit", with `name`, `reason` and `message`, when `other` exits. */
  monitor(other: Party, options?: CallOptions): Promise<void>;
  demonitor(other: Party, options?: CallOptions): Promise<void>;
  /** Ends the job as cancelled, at once and without compensations. It needs no worker. False if it had ended. */
  terminate(reason?: string, options?: CallOptions): Promise<boolean>;
  /** Runs a failed, cancelled or paused job again. Errors: INVALID_ARGUMENT for any other job. */
  retry(options?: CallOptions): Promise<void>;
  /** Sends a workflow a value of up to 64 KiB, which is kept until `flow.on` or `flow.wait` receives it. */
  signal(name: string, value?: unknown, options?: CallOptions): Promise<void>;
  /**
   * Sends a signal, and resolves to the result of its `flow.on` handler. After a timeout, the handler may still run.
   * Errors: REMOTE_ERROR if the handler refuses the signal; CANCELLED if the job ends without a reply.
   */
  request<const S extends Schema>(name: string, value: unknown, options: CallOptions & Returns<S>): Promise<Infer<S>>;
  request(name: string, value?: unknown, options?: CallOptions): Promise<unknown>;
  /** The steps, signals, sleeps, children and attempts of its current run, oldest first. */
  history(options?: CallOptions): Promise<JobEvent[]>;
  /** The value that the workflow has published with `flow.set`, or undefined. It needs no worker. */
  get<const S extends Schema>(name: string, options: CallOptions & Returns<S>): Promise<Infer<S> | undefined>;
  get(name: string, options?: CallOptions): Promise<unknown>;
  /** Up to 64 things that the workflow waits for. */
  waits(options?: CallOptions): Promise<JobWait[]>;
  /** The errors and stack traces of its last 20 attempts, oldest first. */
  failures(options?: CallOptions): Promise<JobFailure[]>;
  info(options?: CallOptions): Promise<JobInfo>;
  /** The last 1,000 lines of its log, or those of them whose number is above `after`. */
  logs(options?: CallOptions & { after?: number }): Promise<JobLogLine[]>;
}

/** The attempt that a handler is running. */
export interface JobAttempt {
  readonly id: string;
  /** From 1. */
  readonly attempt: number;
  /** The tick for which a schedule submitted the job. */
  readonly tick: Date | null;
  /** Those that the job was submitted with. */
  readonly headers: Readonly<Record<string, string>>;
  /** Aborted when the job is cancelled, times out or is handed back, or the worker loses its lease. */
  readonly signal: AbortSignal;
  /** Reports progress from 0 to 100, without waiting. */
  progress(percent: number, note?: string): void;
  /** Appends lines to the job's log, without waiting. */
  log(text: string): void;
}

// Declared as methods, so that a handler may name the type of its payload.
export type JobHandler = { handle(payload: unknown, job: JobAttempt): unknown }['handle'];
export type WorkflowHandler = { handle(payload: unknown, flow: Workflow): unknown }['handle'];

/** The jobs of the network. Payloads and results are bytes, or values that travel as JSON. */
export interface Jobs {
  /** Resolves once the job is durable. */
  submit(kind: string, payload?: unknown, options?: SubmitOptions): Promise<Job>;
  /** Submits up to 1,000 jobs of 1 MiB in total: all of them, or none. */
  submitMany(kind: string, payloads: unknown[], options?: SubmitOptions): Promise<Job[]>;
  get(id: string): Job;
  /** The retained job of the kind that was submitted with `dedupId`. */
  find(kind: string, dedupId: string, options?: CallOptions): Promise<Job | null>;
  /** The retained jobs. */
  list(options?: JobListOptions): AsyncGenerator<JobInfo, void, undefined>;
  /** Stops handing the kind's jobs to workers. Running ones finish. False if it was paused already. */
  pause(kind: string, options?: CallOptions): Promise<boolean>;
  /** Ends the kind's pause. False if it was not paused. */
  resume(kind: string, options?: CallOptions): Promise<boolean>;
  /** Deletes the kind's finished jobs with their logs and results. Resolves to how many. */
  purge(kind: string, options?: PurgeOptions): Promise<number>;
  kinds(options?: CallOptions): Promise<JobKindInfo[]>;
  /** Starts calling `handler`. What it returns is the job's result. */
  worker(kind: string, handler: JobHandler, options?: JobWorkerOptions): Promise<Worker>;
  /** Like `worker`, for a handler whose steps are recorded. */
  workflow(kind: string, handler: WorkflowHandler, options?: WorkflowOptions): Promise<Worker>;
  /** Creates or replaces a schedule, which submits a job at each tick. */
  schedule(kind: string, payload: unknown, options: ScheduleOptions): Promise<void>;
  unschedule(kind: string, name?: string, options?: CallOptions): Promise<void>;
  schedules(options?: CallOptions): Promise<ScheduleInfo[]>;
  /** The first `count` times that `cron` matches after `after`, or after now. */
  cronTicks(cron: string, options?: CallOptions & { count?: number; timeZone?: string; after?: Date }): Promise<Date[]>;
  /** Creates or replaces a hook, which submits a job for each change of a key with the prefix, or of the members. */
  hook(kind: string, options: HookOptions): Promise<void>;
  unhook(kind: string, name?: string, options?: CallOptions): Promise<void>;
  hooks(options?: CallOptions): Promise<HookInfo[]>;
}
