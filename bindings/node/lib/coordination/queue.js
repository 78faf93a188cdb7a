// Work queues and workers. See types/queue.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { bytes, count, nanoseconds, text, uint64 } = require('../call.js');
const { FailureLog } = require('../base/failure.js');
const { describe, receive } = require('../base/inbound.js');
const { handling, sending } = require('../monitoring/interceptors.js');
const { headerList, invoke, knownOptions } = require('../base/operation.js');
const { startUnder } = require('../base/origin.js');
const { isPermanent } = require('../payload/payload.js');
const { withDecodedData } = require('../rpc/rpc_handler.js');
const { checkStore } = require('../storage/same_store.js');
const { refuseGenerator, requireRun } = require('../base/generators.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

const UINT32_MAX = 2 ** 32 - 1;
const GRACE_MS = 30_000;

/** @type {(value: number | undefined, what: string) => number} */
const count32 = (value, what) => Math.min(count(value, what) ?? 0, UINT32_MAX);

/**
 * For a delay whose default is not 0.
 * @type {(ms: number | undefined, what: string) => number}
 */
const explicitDelay = (ms, what) => (ms === 0 ? 1 : nanoseconds(ms, what));

/** @type {(options: aspen.EnqueueOptions) => [number, string, string]} */
function putOptions({ delayMs, key = '', dedupId = '' }) {
  return [delayMs === 0 ? 0 : nanoseconds(delayMs, 'delayMs'), text(key, 'key'), text(dedupId, 'dedupId')];
}

/** @type {(options?: aspen.WorkerDrainOptions) => [aspen.CallOptions, number]} */
function drainOptions(options) {
  const { graceMs = GRACE_MS, ...call } = knownOptions(options, 'graceMs');
  return [call, graceMs === 0 ? 0 : nanoseconds(graceMs, 'graceMs')];
}

/** @type {(item: api.QueueItem) => aspen.DeadLetter} */
function toStored({ id, data, key, attempt, reason, headers }) {
  return { id, data, key: key || null, attempt, reason, headers };
}

/** @type {(info: api.QueueInfo) => aspen.QueueInfo} */
function toInfo(info) {
  const fields = Object.entries(info).map(([name, value]) => [name, name === 'name' ? value : Number(value)]);
  return Object.fromEntries(fields);
}

/** @implements {aspen.QueueItem} */
class QueueItem {
  #owner;
  #queue;
  #receipt;

  /**
   * @param {Owner} owner
   * @param {string} queue
   * @param {api.QueueItem} item
   */
  constructor(owner, queue, item) {
    this.#owner = owner;
    this.#queue = queue;
    this.#receipt = item.receipt;
    this.id = item.id;
    this.data = item.data;
    this.key = item.key || null;
    this.attempt = item.attempt;
    this.token = item.token;
    this.reason = item.reason;
    this.headers = item.headers;
  }

  /** @type {(item: unknown, store?: object) => { queue: string, receipt: string }} */
  static delivery(item, store) {
    if (!(item instanceof QueueItem)) throw new TypeError('an item must come from take()');
    if (store !== undefined) checkStore(store, 'the item', item.#owner.handle);
    return { queue: item.#queue, receipt: item.#receipt };
  }

  /** @type {aspen.QueueItem['ack']} */
  async ack(options) {
    await invoke(api.queueAck, this.#owner.handle, options, this.#queue, [this.#receipt]);
  }

  /** @type {aspen.QueueItem['nack']} */
  async nack(options) {
    const { delayMs, reason = '', ...call } = knownOptions(options, 'delayMs', 'reason');
    await this.#nack(api.NACK_ACTION_RETRY, reason, explicitDelay(delayMs, 'delayMs'), call);
  }

  /** @type {aspen.QueueItem['reject']} */
  async reject(reason = '', options = {}) {
    await this.#nack(api.NACK_ACTION_REJECT, reason, 0, options);
  }

  /** @type {aspen.QueueItem['release']} */
  async release(options) {
    await this.#nack(api.NACK_ACTION_RELEASE, '', 0, options);
  }

  /** @type {(action: number, reason: string, delayNs: number, options?: aspen.CallOptions) => Promise<unknown>} */
  #nack(action, reason, delayNs, options) {
    const { handle } = this.#owner;
    return invoke(api.queueNack, handle, options, this.#queue, [this.#receipt], action, String(reason), delayNs);
  }
}

/** @type {(item: QueueItem) => import('../monitoring/interceptors.js').Details} */
function itemDetails(item) {
  return { kind: 'queue_item', name: QueueItem.delivery(item).queue, id: String(item.id), attempt: item.attempt };
}

/** @implements {aspen.Worker} */
class Worker {
  #handle;
  #ended;

  /**
   * @param {Owner} owner
   * @param {string} queue
   * @param {api.WorkerHandle} handle
   * @param {(item: aspen.QueueItem) => unknown} handler
   */
  constructor(owner, queue, handle, handler) {
    this.#handle = handle;
    const failures = new FailureLog();
    const fetch = () => invoke(api.workerNext, handle, {});
    this.#ended = receive(owner, `the worker of queue ${queue}`, fetch, async (item) => {
      try {
        const taken = new QueueItem(owner, queue, item);
        const run = () => handling(owner, itemDetails(taken), taken, () => handler(taken));
        requireRun(await startUnder({ handler: item.handler }, run), 'the handler');
        api.workerFinish(handle, item.token);
      } catch (error) {
        if (!owner.closed) failures.report(`attempt ${item.attempt} of item ${item.id} of queue ${queue}`, error);
        (isPermanent(error) ? api.workerReject : api.workerFail)(handle, item.token, describe(error));
      }
    }).then(() => this.close());
  }

  wait() {
    return this.#ended;
  }

  /** @type {aspen.Worker['drain']} */
  async drain(options) {
    return Number((await invoke(api.workerDrain, this.#handle, ...drainOptions(options))).items);
  }

  close() {
    api.workerClose(this.#handle);
  }

  [Symbol.dispose]() {
    this.close();
  }
}

/** @implements {aspen.Queue} */
class Queue {
  #owner;
  /** @type {[number, bigint, number, number]} */
  #settings;

  /**
   * @param {Owner} owner
   * @param {string} name
   * @param {aspen.QueueSettings & aspen.CallOptions} [settings]
   */
  constructor(owner, name, settings) {
    const given = knownOptions(settings, 'attemptsMax', 'itemsMax', 'backoffMs', 'dedupWindowMs');
    this.#owner = owner;
    this.name = text(name, 'name');
    this.#settings = [
      count32(given.attemptsMax, 'attemptsMax'),
      BigInt(count(given.itemsMax, 'itemsMax') ?? 0),
      explicitDelay(given.backoffMs, 'backoffMs'),
      nanoseconds(given.dedupWindowMs, 'dedupWindowMs'),
    ];
  }

  /** @type {(queue: unknown, store: object) => string} */
  static nameIn(queue, store) {
    if (!(queue instanceof Queue)) return text(queue, 'queue');
    checkStore(store, `the queue "${queue.name}"`, queue.#owner.handle);
    return queue.name;
  }

  /** @type {aspen.Queue['put']} */
  async put(data, options) {
    return (await this.putMany([data], options))[0];
  }

  /** @type {aspen.Queue['putMany']} */
  async putMany(items, options) {
    if (typeof items === 'string' || ArrayBuffer.isView(items) || !items?.[Symbol.iterator]) {
      throw new TypeError('items must be an array or another iterable; put() appends a single item');
    }
    const list = Array.from(items, (data) => bytes(data, 'an item'));
    const what = /** @type {const} */ ({ kind: 'queue_put', name: this.name, batch: list });
    const { firstId } = await sending(this.#owner, what, options, (final, optional) => {
      const { timeoutMs, signal, headers, ...put } = knownOptions(final, 'delayMs', 'key', 'dedupId', 'headers');
      return invoke(
        api.queuePut, this.#owner.handle, { timeoutMs, signal }, this.name, list, ...putOptions(put), ...this.#settings,
        headerList(headers), optional);
    });
    return list.map((_, index) => firstId + BigInt(index));
  }

  /** @type {aspen.Queue['take']} */
  async take(options) {
    return (await this.#take(api.queueTake, 1, options))[0];
  }

  /** @type {aspen.Queue['takeMany']} */
  takeMany(countMax, options) {
    return this.#take(api.queueTake, countMax, options);
  }

  /** @type {aspen.Queue['tryTake']} */
  async tryTake(options) {
    return (await this.#take(api.queueTryTake, 1, options))[0] ?? null;
  }

  /** @type {(take: typeof api.queueTake, countMax: number, options?: aspen.TakeOptions) => Promise<QueueItem[]>} */
  async #take(take, countMax, options) {
    const { visibilityMs, ...call } = knownOptions(options, 'visibilityMs');
    const items = await invoke(take, this.#owner.handle, call, this.name, count32(countMax, 'count'),
      nanoseconds(visibilityMs, 'visibilityMs'), ...this.#settings);
    return items.map((item) => new QueueItem(this.#owner, this.name, item));
  }

  /** @type {aspen.Queue['ackMany']} */
  async ackMany(items, options) {
    const receipts = [...items].map((item) => QueueItem.delivery(item, this.#owner.handle).receipt);
    await invoke(api.queueAck, this.#owner.handle, options, this.name, receipts);
  }

  /** @type {aspen.Queue['work']} */
  async work(handler, options) {
    if (typeof handler !== 'function') throw new TypeError('the handler must be a function');
    refuseGenerator(handler, 'the handler');
    const { concurrency, visibilityMs, attemptTimeoutMs, retryForMs, deadKeys = '', ...call } = knownOptions(
      options, 'concurrency', 'visibilityMs', 'attemptTimeoutMs', 'retryForMs', 'deadKeys');
    const handle = await invoke(api.queueWork, this.#owner.handle, call, this.name,
      count32(concurrency, 'concurrency'), nanoseconds(visibilityMs, 'visibilityMs'), ...this.#settings,
      nanoseconds(attemptTimeoutMs, 'attemptTimeoutMs'), explicitDelay(retryForMs, 'retryForMs'), text(deadKeys, 'deadKeys'));
    return new Worker(this.#owner, this.name, handle, withDecodedData(handler));
  }

  /** @type {aspen.Queue['peek']} */
  async peek(options) {
    const { limit, after, ...call } = knownOptions(options, 'limit', 'after');
    const items = await invoke(
      api.queuePeek, this.#owner.handle, call, this.name, uint64(after, 'after') ?? 0n, count32(limit, 'limit'));
    return items.map((item) => ({ ...toStored(item), state: /** @type {aspen.PeekedItem['state']} */ (item.state) }));
  }

  /** @type {aspen.Queue['deadLetters']} */
  async *deadLetters(options) {
    for (let after = 0n; ;) {
      const page = await invoke(api.queueDeadLetters, this.#owner.handle, options, this.name, after);
      if (page.length === 0) return;
      yield* page.map(toStored);
      after = page[page.length - 1].id;
    }
  }

  /** @type {aspen.Queue['redrive']} */
  redrive(id, options) {
    return this.#moveDead(api.queueRedrive, id, options);
  }

  /** @type {aspen.Queue['discard']} */
  discard(id, options) {
    return this.#moveDead(api.queueDiscard, id, options);
  }

  /** @type {(move: typeof api.queueRedrive, id?: bigint, options?: aspen.CallOptions) => Promise<number>} */
  async #moveDead(move, id, options) {
    if (id === 0n) throw new RangeError('id must be above 0');
    return Number((await invoke(move, this.#owner.handle, options, this.name, uint64(id, 'id') ?? 0n)).items);
  }

  /** @type {aspen.Queue['info']} */
  async info(options) {
    return toInfo(await invoke(api.queueGet, this.#owner.handle, options, this.name));
  }

  /** @type {aspen.Queue['delete']} */
  async delete(options) {
    await invoke(api.queueDelete, this.#owner.handle, options, this.name);
  }
}

/** @type {(owner: Owner, options?: aspen.CallOptions) => Promise<aspen.QueueInfo[]>} */
async function listQueues(owner, options) {
  /** @type {api.QueueInfo[]} */
  const all = [];
  for (let before = -1; before < all.length;) {
    before = all.length;
    all.push(...await invoke(api.queueList, owner.handle, options, all.at(-1)?.name ?? ''));
  }
  return all.map(toInfo);
}

/**
 * @param {object} store the handle that the transaction is on
 * @param {aspen.Queue | string} queue
 * @param {aspen.Bytes} data
 * @param {aspen.EnqueueOptions & aspen.CallOptions} [options]
 */
function enqueueStep(store, queue, data, options) {
  const name = Queue.nameIn(queue, store);
  return [name, bytes(data, 'data'), ...putOptions(knownOptions(options, 'delayMs', 'key', 'dedupId'))];
}

module.exports = { Queue, QueueItem, drainOptions, enqueueStep, itemDetails, listQueues };
