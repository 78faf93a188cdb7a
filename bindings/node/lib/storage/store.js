// Named stores, and what every store has. See types/store.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const native = /** @type {Record<string, Function>} */ (require('../native.js'));
const { count, text } = require('../call.js');
const { AspenError, errors } = require('../error.js');
const { invoke, knownOptions } = require('../base/operation.js');
const { nameStore, setNodeOf } = require('./same_store.js');
const { Plugins } = require('../plugins/plugin.js');
const { Docs } = require('../plugins/docs.js');
const { Secrets } = require('../plugins/secrets.js');
const { Queue, listQueues } = require('../coordination/queue.js');
const { Admin } = require('../cluster/admin.js');
const { Actors } = require('../actors/actor.js');
const { Daemons } = require('../daemons/daemon.js');
const { setRelease } = require('../base/handle_rules.js');
const { KV } = require('../kv.js');
const { collections } = require('./collections.js');
const { Registry } = require('../coordination/registry.js');
const locks = require('../coordination/lock.js');
const numbers = require('../coordination/number.js');
const { Jobs } = require('../jobs/jobs.js');
const { openScope } = require('../jobs/scope.js');
const { sql } = require('../plugins/sql.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

// On a node, these are of the default store.
class Stored {
  #owner;

  /** @param {Owner} owner */
  constructor(owner) {
    this.#owner = owner;
    Object.defineProperties(this, {
      kv: { value: new KV(owner.handle) },
      plugins: { value: new Plugins(owner) },
      docs: { value: new Docs(new Plugins(owner)) },
      registry: { value: new Registry(owner) },
      admin: { value: new Admin(owner) },
      jobs: { value: new Jobs(owner) },
      actors: { value: new Actors(owner) },
      daemons: { value: new Daemons(owner) },
    });
  }

  /** @type {aspen.Store['scope']} */
  scope(options) {
    return openScope(this.#owner, options);
  }

  /** @type {aspen.Store['sql']} */
  sql(query, params, options) {
    return sql(new Plugins(this.#owner), query, params, options);
  }

  /** @type {aspen.Store['secrets']} */
  secrets(vault, options) {
    return new Secrets(new Plugins(this.#owner), vault, options);
  }

  /** @type {aspen.Store['map']} */
  map(name) {
    return /** @type {aspen.ReplicatedMap} */ (/** @type {unknown} */ (collections.map(this.#owner, name)));
  }

  /** @type {aspen.Store['set']} */
  set(name) {
    return /** @type {aspen.ReplicatedSet} */ (/** @type {unknown} */ (collections.set(this.#owner, name)));
  }

  /** @type {aspen.Store['list']} */
  list(name) {
    return /** @type {aspen.ReplicatedList} */ (/** @type {unknown} */ (collections.list(this.#owner, name)));
  }

  /** @type {aspen.Store['cell']} */
  cell(name) {
    return /** @type {aspen.Cell} */ (/** @type {unknown} */ (collections.cell(this.#owner, name)));
  }

  /** @type {aspen.Store['once']} */
  once(name) {
    return /** @type {aspen.OnceCell} */ (/** @type {unknown} */ (collections.once(this.#owner, name)));
  }

  /** @type {aspen.Store['priorityQueue']} */
  priorityQueue(name) {
    return /** @type {aspen.PriorityQueue} */ (/** @type {unknown} */ (collections.priorityQueue(this.#owner, name)));
  }

  /** @type {aspen.Store['lock']} */
  lock(name, options) {
    return locks.lock(this.#owner, name, options);
  }

  /** @type {aspen.Store['locks']} */
  locks(options) {
    return locks.listClaims(this.#owner, options);
  }

  /** @type {aspen.Store['tryLock']} */
  tryLock(name, options) {
    return locks.tryLock(this.#owner, name, options);
  }

  /** @type {aspen.Store['semaphore']} */
  semaphore(name, permits, options) {
    return locks.semaphore(this.#owner, name, permits, options);
  }

  /** @type {aspen.Store['election']} */
  election(name, options) {
    return locks.election(this.#owner, name, options);
  }

  /** @type {aspen.Store['barrier']} */
  barrier(name, parties, options) {
    return locks.barrier(this.#owner, name, parties, options);
  }

  /** @type {aspen.Store['counter']} */
  counter(name) {
    return numbers.counter(this.#owner, name);
  }

  /** @type {aspen.Store['sequence']} */
  sequence(name, options) {
    return numbers.sequence(this.#owner, name, options);
  }

  /** @type {aspen.Store['rateLimiter']} */
  rateLimiter(name, rate, options) {
    return numbers.rateLimiter(this.#owner, name, rate, options);
  }

  /** @type {aspen.Store['queue']} */
  queue(name, settings) {
    return new Queue(this.#owner, name, settings);
  }

  /** @type {aspen.Store['queues']} */
  queues(options) {
    return listQueues(this.#owner, options);
  }
}

class Store extends Stored {
  /**
   * @param {Owner} owner
   * @param {string} name
   */
  constructor(owner, name) {
    super(owner);
    Object.defineProperty(this, 'name', { value: name, enumerable: true });
  }
}

/** @type {(replicas: number | undefined) => number} */
const replicaCount = (replicas) => Math.min(count(replicas, 'replicas') ?? 0, 2 ** 32 - 1);

// The named stores of one node.
class Stores {
  #node;
  #face;
  #known = new Map();  // { owner, store } by serial

  /**
   * @param {Owner} node
   * @param {aspen.Node} face that node as the program sees it
   */
  constructor(node, face) {
    this.#node = node;
    this.#face = face;
  }

  // Of all stores, also the default one.
  owners() {
    return [...new Set([this.#node, ...Array.from(this.#known.values(), ({ owner }) => owner)])];
  }

  /** @type {aspen.StoreMethods['store']} */
  get(name) {
    const node = this.#node;
    const found = text(name, 'name') === '' ? [0] : native.store(node.handle, name);
    if (typeof found === 'number') {
      const error = Object.values(errors).find(({ number }) => number === found);
      throw AspenError.local(error?.name ?? 'INTERNAL', error?.text ?? `error ${found}`);
    }
    const [serial, handle] = found;
    if (!this.#known.has(serial)) {
      const owner = serial === 0 ? node : {
        handle,
        node,
        release: node.release,
        get closed() { return node.closed; },
        get interceptors() { return node.interceptors; },
      };
      if (serial !== 0) {
        setRelease(handle, node.release);
        nameStore(handle, name, node.handle);
      }
      const store = new Store(owner, name);
      setNodeOf(store, this.#face);
      this.#known.set(serial, { owner, store });
    }
    return this.#known.get(serial).store;
  }

  /** @type {aspen.StoreMethods['createStore']} */
  async create(name, options) {
    const { replicas, ...call } = knownOptions(options, 'replicas');
    await invoke(api.storeCreate, this.#node.handle, call, text(name, 'name'), replicaCount(replicas));
    return this.get(name);
  }

  /** @type {aspen.StoreMethods['setStoreReplicas']} */
  async setReplicas(name, replicas, options) {
    if (replicas === undefined) throw new TypeError('replicas must be a number');
    await invoke(api.storeSetReplicas, this.#node.handle, options, text(name, 'name'), replicaCount(replicas));
  }

  /** @type {aspen.StoreMethods['deleteStore']} */
  async delete(name, options) {
    await invoke(api.storeDelete, this.#node.handle, options, text(name, 'name'));
  }

  /** @type {aspen.StoreMethods['stores']} */
  async list(options) {
    return invoke(api.storeList, this.#node.handle, options);
  }
}

module.exports = { Store, Stored, Stores, replicaCount };
