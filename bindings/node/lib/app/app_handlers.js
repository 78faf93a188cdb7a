// How each kind of an App's handlers starts and drains.
'use strict';

const { FailureLog } = require('../base/failure.js');
const { detached, inheriting } = require('../base/origin.js');
const { fromValue, requestTypes } = require('../rpc/rpc_handler.js');

/** @import * as aspen from '../index.js' */

/**
 * `ended` settles when the handler takes no more work. `drain` stops taking work at once, waits for the grace period at
 * most, and hands back the rest; a second call may shorten the first.
 * @typedef {{ ended?: Promise<unknown>, drain: (graceMs: number) => Promise<unknown> }} Started
 * @typedef {(node: aspen.Node, store: aspen.Store) => Promise<Started>} Start
 * @typedef {{ title: string, start: Start }} Declared
 */

const SERVICE_GRACE_MS_MAX = 3_600_000;

/**
 * Settles as `promise` does, or resolves to undefined after `ms`.
 * @type {<T>(ms: number, promise: Promise<T>) => Promise<T | undefined>}
 */
function within(ms, promise) {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => resolve(undefined), ms);
    promise.finally(() => clearTimeout(timer)).then(resolve, reject);
  });
}

/** @type {(name: string, methods: Record<string, aspen.Handler>, options: aspen.ServeOptions) => Start} */
const service = (name, methods, options) => async (node) => {
  const served = await node.serve(name, methods, { inheritDeadline: true, ...options });
  return { drain: (graceMs) => served.drain({ graceMs: Math.min(graceMs, options.graceMs ?? SERVICE_GRACE_MS_MAX) }) };
};

/** @type {(worker: aspen.Worker) => Started} */
const working = (worker) => ({ ended: worker.wait(), drain: (graceMs) => worker.drain({ graceMs }) });

/** @type {(kind: string, handler: aspen.JobHandler, options: aspen.JobWorkerOptions, inherits: boolean) => Start} */
const job = (kind, handler, options, inherits) => async (_, store) => {
  const worker = await store.jobs.worker(kind, handler, options);
  if (inherits) inheriting.add(worker);
  return working(worker);
};

/** @type {(kind: string, handler: aspen.WorkflowHandler, options: aspen.WorkflowOptions) => Start} */
const workflow = (kind, handler, options) => async (_, store) => working(await store.jobs.workflow(kind, handler, options));

/** @type {(queue: string, handler: aspen.ConsumerHandler, options: aspen.ConsumerOptions) => Start} */
const consumer = (queue, handler, options) => async (_, store) => working(await store.queue(queue).work(handler, options));

/** @type {(kind: string, Class: aspen.ActorClass, options: aspen.ActorOptions, inherits: boolean) => Start} */
const actor = (kind, Class, options, inherits) => async (_, store) => {
  const host = await store.actors.register(kind, Class, options);
  if (inherits) inheriting.add(host);
  return {
    ended: host.closed,
    drain(graceMs) {
      host.close();
      return within(graceMs, host.closed);
    },
  };
};

/** @type {(pattern: string, handler: Function, options: aspen.SubscribeOptions) => Start} */
const subscriber = (pattern, handler, options) => async (node) => {
  // Only a reliable queue group gives a stopping member's messages to the others.
  /** @type {aspen.SubscribeOptions} */
  const chosen = options.group ? { delivery: 'reliable', ...options } : options;
  const type = requestTypes.get(handler);
  /** @type {aspen.Subscription<aspen.Message & { value?: unknown }>} */
  const subscription = await (type && !type.raw ? node.consume(pattern, 'any', chosen) : node.subscribe(pattern, chosen));
  const failures = new FailureLog();

  async function listen() {
    for await (const message of subscription) {
      try {
        await node.process(message, async () => (
          type ? handler(await fromValue(type, type.raw ? message.data : message.value), message) : handler(message)));
      } catch (error) {
        failures.report(`subscriber ${pattern}`, error);
      }
    }
  }

  const ended = detached(listen);
  let abandon = () => {};
  const abandoned = new Promise((resolve) => (abandon = () => resolve(undefined)));
  return {
    ended,
    async drain(graceMs) {
      try {
        await within(graceMs, Promise.race([abandoned, subscription.drain().then(() => ended)]));
      } finally {
        subscription.close();
        abandon();
      }
    },
  };
};

module.exports = { actor, consumer, job, service, subscriber, within, workflow };
