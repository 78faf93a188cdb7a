import type { ActorProxy } from './actor.js';
import type { ChildOptions, JobAttempt } from './jobs.js';
import type { Infer, Returns, Schema } from './schema.js';

/** A step's own tries. Its last failure is recorded, and is a `StepError` in first runs and replays alike. */
export interface StepPolicy {
  attemptsMax?: number;
  /** The delay before the second try, which then doubles. */
  backoffMs?: number;
  /** After so long a try fails, and its `currentStep().signal` is aborted. */
  timeoutMs?: number;
  /** For how long a try may go on after the job is cancelled; Infinity lets it finish. Default: as the worker says. */
  cancelGraceMs?: number;
}

/** The wait for a child or a call fails with DEADLINE_EXCEEDED after so long. A child goes on. */
export interface Timed {
  timeoutMs?: number;
}

export interface Compensated<T> {
  /** Called with the value if the workflow later fails or is cancelled. It may use `flow`. */
  compensate?: (value: T) => unknown;
}

export interface StepOptions<T> extends Compensated<T> {
  /** Default: the worker's `stepPolicy`. Without any, the step's own error is thrown, and it runs again in a replay. */
  policy?: StepPolicy;
  /** Of each try. Without a policy, the step then fails with DEADLINE_EXCEEDED. */
  timeoutMs?: number;
}

/** The last failure of a step that has a policy. If the workflow does not catch it, the job fails for good. */
export class StepError extends Error {
  constructor(message: string, step?: string, trace?: string);
  readonly step: string;
  /** The stack trace of the last try; empty after a timeout. */
  readonly trace: string;
  /** The name of the last try's error, such as 'TypeError'; empty if it is not known. */
  readonly type: string;
  /** Whether the last try has timed out. */
  readonly timedOut: boolean;
}

export interface StepContext {
  /** The same in every try: an idempotency key for outside services. */
  readonly key: string;
  /** Counts the tries under the step's policy, from 1. */
  readonly attempt: number;
  /** Aborted when the try times out, its handle is cancelled, or the worker leaves the workflow. */
  readonly signal: AbortSignal;
}

/** The step or compensation that this code runs in. Throws outside them. */
export function currentStep(): StepContext;

/** A step, a timer, a wait or a child that has begun. Await it, or pass it to `flow.select`. */
export interface FlowHandle<T> extends Promise<T> {
  readonly done: boolean;
  /** The same as awaiting the handle. */
  result(): Promise<T>;
  /** Asks a step or a child to stop; its outcome still comes. A timer or a wait rejects with CANCELLED. */
  cancel(): void;
}

/** The name and the value of one of the choices. */
export type Selected<Choices> = { [Name in keyof Choices]: { name: Name, value: Awaited<Choices[Name]> } }[keyof Choices];

/**
 * The attempt of a workflow, whose handler is run again after a crash, a retry or a wait. Its promises settle in the same
 * order in every replay, so `Promise.all`, `race`, `any` and `allSettled` work on them. Await other things only in steps.
 */
export interface Workflow extends JobAttempt {
  /** The value is recorded as JSON, and the schema gives it its type. */
  step<const S extends Schema>(
    name: string, run: () => unknown, options: StepOptions<Infer<S>> & Returns<S>,
  ): Promise<Infer<S>>;
  step<const S extends Schema>(
    name: string, run: () => unknown, compensate: ((value: Infer<S>) => unknown) | undefined,
    options: { policy?: StepPolicy } & Returns<S>,
  ): Promise<Infer<S>>;
  /**
   * Calls `run` and records its value, or resolves to the value that an earlier attempt recorded. Dates, Maps, Sets,
   * BigInts and bytes are kept. For an instance of another class, see the option `lossyValues`.
   */
  step<T>(name: string, run: () => T | Promise<T>, options: StepOptions<T>): Promise<T>;
  /** If the workflow later fails or is cancelled, `compensate` is called with the value. */
  step<T>(
    name: string, run: () => T | Promise<T>, compensate?: (value: T) => unknown, options?: { policy?: StepPolicy },
  ): Promise<T>;
  /** Frees the worker. After `ms`, any worker resumes the workflow. A negative time is due now. */
  sleep(ms: number): Promise<void>;
  /**
   * The value of the next signal `name` that fits `returns`. Frees the worker until there is one.
   * Errors: DEADLINE_EXCEEDED.
   */
  wait<const S extends Schema>(name: string, options: { timeoutMs?: number } & Returns<S>): Promise<Infer<S>>;
  wait(name: string, options?: { timeoutMs?: number }): Promise<unknown>;
  /**
   * Calls `handler` for each signal `name`, one at a time and in order. It may use the flow, and may be `typed`.
   * `job.request` gets its result. A PermanentError refuses the signal, and another error pauses the run.
   * The run ends only when its handlers have had every signal. Throws if the name has a handler already.
   */
  on(name: string, handler: (value: any) => unknown): void;
  /** True once handlers or other branches have made `predicate()` true, and false at the timeout. It takes no signal. */
  condition(predicate: () => unknown, options?: { timeoutMs?: number }): FlowHandle<boolean>;
  /** Submits a child job, once, and resolves to its id. It is cancelled if this workflow ends first. */
  start(kind: string, payload?: unknown, options?: ChildOptions): Promise<string>;
  /** The result of a child. Frees the worker until it ends. Errors: REMOTE_ERROR if it failed or was cancelled. */
  join<const S extends Schema>(child: string, options: Timed & Returns<S>): Promise<Infer<S>>;
  join(child: string, options?: Timed): Promise<unknown>;
  /** Starts a child job and joins it. */
  child<const S extends Schema>(
    kind: string, payload: unknown, options: ChildOptions & Timed & Compensated<Infer<S>> & Returns<S>,
  ): Promise<Infer<S>>;
  child(kind: string, payload?: unknown, options?: ChildOptions & Timed & Compensated<unknown>): Promise<unknown>;

  /** `step` as a handle. */
  stepOf<const S extends Schema>(
    name: string, run: () => unknown, options: StepOptions<Infer<S>> & Returns<S>,
  ): FlowHandle<Infer<S>>;
  stepOf<T>(name: string, run: () => T | Promise<T>, options?: StepOptions<T>): FlowHandle<T>;
  /** `sleep` as a handle. */
  timer(ms: number): FlowHandle<void>;
  /** `wait` as a handle. */
  signalOf<const S extends Schema>(name: string, options: { timeoutMs?: number } & Returns<S>): FlowHandle<Infer<S>>;
  signalOf(name: string, options?: { timeoutMs?: number }): FlowHandle<unknown>;
  /** `child` as a handle. */
  childOf<const S extends Schema>(
    kind: string, payload: unknown, options: ChildOptions & Timed & Compensated<Infer<S>> & Returns<S>,
  ): FlowHandle<Infer<S>>;
  childOf(kind: string, payload?: unknown, options?: ChildOptions & Timed & Compensated<unknown>): FlowHandle<unknown>;
  /**
   * The choice that ends first, or its error. The flow's own losing handles are withdrawn, unless something else awaits
   * them: a wait then takes no signal, until it is awaited or selected again.
   * With the 0.5 defaults, a losing step and any other promise go on. With the 0.4 defaults, a wait that a losing async
   * function awaits is withdrawn too.
   */
  select<Choices extends Record<string, PromiseLike<unknown>>>(choices: Choices): Promise<Selected<Choices>>;

  /** A proxy whose calls count exactly once. Errors: REMOTE_ERROR if the method threw. */
  actor<T = Record<string, (...args: any[]) => any>>(kind: string, id: string, options?: Timed & { returns?: Schema }): ActorProxy<T>;
  /** Sends a signal to another workflow, once. */
  signalJob(job: string, name: string, value?: unknown): Promise<void>;
  /**
   * Refuses further signals. From then on, a wait fails with DEADLINE_EXCEEDED if no signal is left.
   * Outside a handler, it resolves when the handlers have had the signals that were left.
   */
  closeSignals(): Promise<void>;
  /** The time. It is recorded as a step, so a replay gets the same. */
  now(): Promise<Date>;
  /** A random number from 0 up to 1, which is recorded as a step. */
  random(): Promise<number>;
  /** A random UUID, which is recorded as a step. */
  uuid(): Promise<string>;
  /** Publishes a value for `job.get(name)`, without waiting. */
  set(name: string, value: unknown): void;
  /** Registers a compensation that needs no value. */
  defer(name: string, compensate: () => unknown): void;
  /** False for runs that passed this point before the code had this call, and true for all others. */
  version(name: string): Promise<boolean>;
  /** Lets the following steps `name` use what was recorded under the name `former`. */
  renamed(former: string, name: string): void;
  /**
   * Starts the workflow again, under its id, with `payload` and no steps. Unreceived signals stay.
   * Running handlers finish first, and `payload` is encoded after that.
   */
  continueAsNew(payload?: unknown): Promise<never>;
}
