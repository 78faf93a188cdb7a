import type { Node } from '../index.js';
import type { ActorClass, ActorOptions } from './actor.js';
import type { Message, SubscribeOptions } from './channel.js';
import type { CompleteDaemon, RegisterOptions } from './daemon.js';
import type { Release } from './defaults.js';
import type { Interceptor } from './interceptors.js';
import type { JobHandler, JobWorkerOptions, WorkflowHandler, WorkflowOptions } from './jobs.js';
import type { QueueItem, WorkOptions } from './queue.js';
import type { Handler, ServeOptions, TypedHandler } from './rpc.js';
import type { Store } from './store.js';

export interface AppOptions {
  /** The release whose defaults the app's handlers get, and the node that it opens. Default: that of its node. */
  defaults?: Release | undefined;
  /** Installed on the app's node when it starts. */
  interceptors?: readonly Interceptor[];
  /**
   * The store of the app's jobs, workflows, consumers, actors and daemons; '' is the default store. Default: $ASPEN_STORE,
   * which the defaults of release 0.2 ignore.
   */
  store?: string | undefined;
  /**
   * Every operation in a method, a job or an actor's method ends with that call or attempt. See `detached`. With the
   * defaults of 0.4, methods have that unless it is false.
   */
  inheritLifetime?: boolean;
}

export type ConsumerHandler = ((item: QueueItem) => unknown) | TypedHandler<QueueItem>;
export type SubscriberOptions = SubscribeOptions & { failedMessages?: 'drop' | 'retry' };
export type ConsumerOptions = WorkOptions;

/**
 * The jobs, workflows, methods, subscribers and queue consumers of a program. `aspen run FILE` or `start` serves them.
 * A handler made by `typed` gets its decoded payload, and then the attempt, the call, the message or the item.
 * Declaring throws if the app is running, or has that job kind, method or queue already.
 */
export class App {
  constructor(options?: AppOptions);
  /** As `Jobs.worker`. */
  job(kind: string, handler: JobHandler, options?: JobWorkerOptions): void;
  /** As `Jobs.workflow`, and `strict` by default. */
  workflow(kind: string, handler: WorkflowHandler, options?: WorkflowOptions): void;
  /** Declares "service.method". The handler's own calls inherit its deadline and cancellation. */
  method(target: string, handler: Handler): void;
  /** Sets options for the methods of one service. */
  service(name: string, options: ServeOptions): void;
  /**
   * The handler gets one message at a time. In a queue group, delivery is reliable by default. An exception is logged.
   * With `failedMessages: 'retry'`, the default from release 0.4 on, a reliable queue group then gets the message again.
   */
  subscriber(
    pattern: string, handler: ((message: Message) => unknown) | TypedHandler<Message>, options?: SubscriberOptions,
  ): void;
  /** As `Queue.work`: a return acks the item and an exception nacks it. */
  consumer(queue: string, handler: ConsumerHandler, options?: ConsumerOptions): void;
  /** As `Actors.register`. */
  actor(kind: string, Class: ActorClass, options?: ActorOptions): void;
  /** As `Daemons.register`. A stop saves the daemons and moves them to other hosts. */
  daemon(kind: string, Class: new () => CompleteDaemon, options?: RegisterOptions): void;
  /** `hook` runs before any handler starts. If it fails, so does the start, and no stop hook runs. */
  onStart(hook: () => unknown): void;
  /** `hook` runs after the handlers have stopped. The last one declared runs first. */
  onStop(hook: () => unknown): void;

  /** The node of the latest start. Reading it before the first one throws. */
  readonly node: Node;
  /** The app's store on `node`. A job that is submitted here reaches the app's workers. */
  readonly store: Store;
  /** What has been declared, such as "job resize". */
  readonly handlers: string[];

  /**
   * Starts all handlers, or none, and keeps the process running until the app stops. Without a node it connects with
   * $ASPEN_TICKET, and closes that node when it stops. No signal handler is installed.
   * `graceMs` is the time that running work has after a stop: 25,000 by default, and at most a day.
   */
  start(node?: Node, options?: { graceMs?: number }): Promise<void>;
  /**
   * Stops taking work, waits for what runs until the grace period ends or `signal` aborts, and hands back the rest with
   * no attempt used. It does nothing unless the app is running. A node that was given to `start` stays open.
   */
  stop(options?: { signal?: AbortSignal }): Promise<void>;
  /** Resolves when the app has stopped. Rejects if it stopped by itself, as after a revocation. */
  wait(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}
