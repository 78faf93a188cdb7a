// Keys, a queue or actors, spread over several stores. See types/store.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const native = /** @type {Record<string, Function>} */ (require('../native.js'));
const { PARTITIONS } = require('../actors/actor.js');
const { bytes, count, text } = require('../call.js');
const { invoke, knownOptions } = require('../base/operation.js');
const { replicaCount } = require('./store.js');

/** @import * as aspen from '../index.js' */

/** @type {(partitions: number) => number} */
function checkedCount(partitions) {
  if (count(partitions, 'count') === undefined || partitions >= 2 ** 32) {
    throw new RangeError('count must be whole, from 1 to 2^32-1');
  }
  return partitions;
}

/** @type {typeof aspen.partitionOf} */
const partitionOf = (key, partitions) => native.partitionOf(bytes(key, 'key'), checkedCount(partitions));

/**
 * Starts all, or none.
 * @template {{ close(): void }} T
 * @param {Promise<T>[]} starting
 * @returns {Promise<aspen.Partitioned<T>>}
 */
async function startAll(starting) {
  const outcomes = await Promise.allSettled(starting);
  const parts = outcomes.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
  const close = () => parts.forEach((part) => part.close());
  const failed = outcomes.find((one) => one.status === 'rejected');
  if (failed === undefined) return { parts, close, [Symbol.dispose]: close };
  close();
  throw failed.reason;
}

/**
 * Gives an entry only when every range has ended or has a later one, so a failed range hides no key.
 * @param {AsyncGenerator<aspen.Entry, void, undefined>[]} ranges
 * @param {aspen.PartitionRangeOptions} options
 * @returns {AsyncGenerator<aspen.Entry, void, undefined>}
 */
async function* merge(ranges, { limit = Infinity, reverse = false }) {
  const heads = await Promise.all(ranges.map(async (range) => ({ range, entry: (await range.next()).value })));
  for (let left = limit; ;) {
    let first;
    for (const head of heads) {
      if (head.entry && (!first?.entry || (Buffer.compare(head.entry.key, first.entry.key) < 0) !== reverse)) first = head;
    }
    if (!first?.entry) return;
    yield first.entry;
    if (--left === 0) return;
    first.entry = (await first.range.next()).value;
  }
}

/** @implements {aspen.PartitionedQueue} */
class PartitionedQueue {
  /** @param {aspen.Queue[]} queues */
  constructor(queues) {
    this.queues = Object.freeze(queues);
  }

  /** @type {aspen.PartitionedQueue['put']} */
  async put(data, options) {
    const { length } = this.queues;
    const key = options?.key || options?.dedupId;
    return this.queues[key ? partitionOf(key, length) : Math.floor(Math.random() * length)].put(data, options);
  }

  /** @type {aspen.PartitionedQueue['work']} */
  work(handler, options) {
    return startAll(this.queues.map((queue) => queue.work(handler, options)));
  }
}

/** @implements {aspen.Partitions} */
class Partitions {
  /**
   * @param {string} name
   * @param {aspen.Store[]} stores
   */
  constructor(name, stores) {
    this.name = name;
    this.stores = Object.freeze(stores);
  }

  /** @type {aspen.Partitions['of']} */
  of(key) {
    return this.stores[partitionOf(key, this.stores.length)];
  }

  /** @type {aspen.Partitions['range']} */
  range(options) {
    const given = knownOptions(options, 'prefix', 'start', 'end', 'limit', 'reverse', 'keysOnly', 'pageEntries');
    return merge(this.stores.map((store) => store.kv.range(/** @type {aspen.RangeOptions} */ (options))), given);
  }

  /** @type {aspen.Partitions['queue']} */
  queue(name, settings) {
    return new PartitionedQueue(this.stores.map((store) => store.queue(name, settings)));
  }

  /** @type {aspen.Partitions['registerActors']} */
  registerActors(kind, Class, options) {
    const spread = { ...options, [PARTITIONS]: this.stores.length };
    return startAll(this.stores.map((store) => store.actors.register(kind, Class, spread)));
  }

  /** @type {aspen.Partitions['actor']} */
  actor(kind, id, options) {
    return this.of(text(id, 'id')).actors.get(kind, id, options);
  }
}

/**
 * @param {aspen.Node} node
 * @param {import('../base/operation.js').Owner} owner
 * @param {string} name
 * @param {number} length
 * @param {aspen.PartitionsOptions} [options]
 */
async function openPartitions(node, owner, name, length, options) {
  const { create, replicas, ...call } = knownOptions(options, 'create', 'replicas');
  await invoke(api.storePartitions, owner.handle, call, text(name, 'name'), checkedCount(length), create === true,
    replicaCount(replicas));
  return new Partitions(name, Array.from({ length }, (_, number) => node.store(`${name}-${number}`)));
}

module.exports = { openPartitions, partitionOf };
