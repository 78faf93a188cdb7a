// How each kind of an App's handlers starts and drains.
'use strict';

const { Rules, defaultsOf, releaseOf } = require('../base/defaults.js');
const { FailureLog } = require('../base/failure.js');
const { detached, inheriting } = require('../base/origin.js');
const { warnOnce } = require('../base/warnings.js');
const { fromValue, requestTypes } = require('../rpc/rpc_handler.js');
const { isolator } = require('../base/context.js');
const { requireRun } = require('../base/generators.js');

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

/** @type {<T extends { retryForMs?: number | undefined }>(options: T, node: aspen.Node) => T} */
function withRetries(options, node) {
  const seconds = Number(new Rules('the app', {}, releaseOf(options) ?? releaseOf(node)).get('retryFor'));
  return { ...options, retryForMs: options.retryForMs ?? (seconds * 1000 || undefined) };
}

/** @type {(worker: aspen.Worker) => Started} */
const working = (worker) => ({ ended: worker.wait(), drain: (graceMs) => worker.drain({ graceMs }) });

/** @type {(kind: string, handler: aspen.JobHandler, options: aspen.JobWorkerOptions, inherits: boolean) => Start} */
const job = (kind, handler, options, inherits) => async (node, store) => {
  const worker = await store.jobs.worker(kind, handler, withRetries(options, node));
  if (inherits) inheriting.add(worker);
  return working(worker);
};

/** @type {(kind: string, handler: aspen.WorkflowHandler, options: aspen.WorkflowOptions) => Start} */
const workflow = (kind, handler, options) => async (_, store) => working(await store.jobs.workflow(kind, handler, options));

/** @type {(queue: string, handler: aspen.ConsumerHandler, options: aspen.ConsumerOptions) => Start} */
const consumer = (queue, handler, options) => async (node, store) => working(
  await store.queue(queue).work(handler, withRetries(options, node)));

/** @type {(host: { closed: Promise<unknown>, close: () => void }) => Started} */
const hosting = (host) => ({
  ended: host.closed,
  drain(graceMs) {
    host.close();
    return within(graceMs, host.closed);
  },
});

/** @type {(kind: string, Class: aspen.ActorClass, options: aspen.ActorOptions, inherits: boolean) => Start} */
const actor = (kind, Class, options, inherits) => async (node, store) => {
  const host = await store.actors.register(kind, Class, withRetries(options, node));
  if (inherits) inheriting.add(host);
  return hosting(host);
};

/** @type {(kind: string, Class: new () => aspen.CompleteDaemon, options: aspen.RegisterOptions) => Start} */
const daemon = (kind, Class, options) => async (_, store) => hosting(
  /** @type {import('../daemons/daemon_host.js').DaemonHost} */ (await store.daemons.register(kind, Class, options)));

/** @type {(pattern: string, handler: Function, options: aspen.SubscriberOptions, release?: string) => Start} */
const subscriber = (pattern, handler, { failedMessages, ...options }, release) => async (node) => {
  const title = `subscriber ${pattern}`;
  const stated = release ?? releaseOf(node);
  const retries = new Rules(title, { failedMessages }, stated).get('failedMessages') === 'retry';
  // Only a reliable queue group gives a stopping member's messages to the others.
  /** @type {aspen.SubscribeOptions} */
  const chosen = options.group ? { delivery: 'reliable', ...options } : options;
  const type = requestTypes.get(handler);
  /** @type {aspen.Subscription<aspen.Message & { value?: unknown }>} */
  const subscription = await (type && !type.raw ? node.consume(pattern, 'any', chosen) : node.subscribe(pattern, chosen));
  const failures = new FailureLog();

  /** @param {boolean} giveUp */
  async function onFailure(giveUp) {
    if (!chosen.group || chosen.delivery !== 'reliable') return;
    if (retries) {
      await subscription.nack({ giveUp }).catch(() => subscription.close());  // a further read would acknowledge it
    } else if (!failedMessages && !stated) {
      warnOnce('ASPEN_DEFAULTS', title, 'failed', "a message is dropped when its handler throws; set failedMessages: 'retry'");
    }
  }

  async function listen() {
    /** @type {<T>(work: () => T) => T} */
    const isolate = defaultsOf(stated).subscriberContext === 'own' ? isolator() : (work) => work();
    for await (const message of subscription) {
      let decoding = false;
      try {
        const result = await isolate(() => node.process(message, async () => {
          if (!type) return handler(message);
          decoding = true;
          const value = await fromValue(type, type.raw ? message.data : message.value);
          decoding = false;
          return handler(value, message);
        }));
        requireRun(result, 'the subscriber');
      } catch (error) {
        failures.report(title, error);
        await onFailure(decoding);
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

module.exports = { actor, consumer, daemon, job, service, subscriber, within, workflow };
