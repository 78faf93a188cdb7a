// Named stores, and what every store has. See types/store.d.ts.
'use strict';

const api = require('./api_gen.js');
const native = require('./native.js');
const { count, text } = require('./call.js');
const { AspenError, errors } = require('./error.js');
const { invoke, knownOptions } = require('./operation.js');
const { nameStore } = require('./same_store.js');
const { Plugins } = require('./plugin.js');
const { Queue, listQueues } = require('./queue.js');
const { Admin } = require('./admin.js');
const { Actors } = require('./actor.js');
const { Daemons } = require('./daemon.js');
const { KV } = require('./kv.js');
const { collections } = require('./collections.js');
const { Registry } = require('./registry.js');
const locks = require('./lock.js');
const numbers = require('./number.js');
const { Jobs } = require('./jobs.js');
const { openScope } = require('./scope.js');
const { sql } = require('./sql.js');

// On a node, these are of the default store.
class Stored {
  #owner;

  constructor(owner) {
    this.#owner = owner;
    Object.defineProperties(this, {
      kv: { value: new KV(owner.handle) },
      plugins: { value: new Plugins(owner) },
      registry: { value: new Registry(owner) },
      admin: { value: new Admin(owner) },
      jobs: { value: new Jobs(owner) },
      actors: { value: new Actors(owner) },
      daemons: { value: new Daemons(owner) },
    });
  }

  scope(options) {
    return openScope(this.#owner, options);
  }

  sql(query, params, options) {
    return sql(new Plugins(this.#owner), query, params, options);
  }

  map(name) {
    return collections.map(this.#owner, name);
  }

  set(name) {
    return collections.set(this.#owner, name);
  }

  list(name) {
    return collections.list(this.#owner, name);
  }

  cell(name) {
    return collections.cell(this.#owner, name);
  }

  once(name) {
    return collections.once(this.#owner, name);
  }

  priorityQueue(name) {
    return collections.priorityQueue(this.#owner, name);
  }

  lock(name, options) {
    return locks.lock(this.#owner, name, options);
  }

  locks(options) {
    return locks.listClaims(this.#owner, options);
  }

  tryLock(name, options) {
    return locks.tryLock(this.#owner, name, options);
  }

  semaphore(name, permits, options) {
    return locks.semaphore(this.#owner, name, permits, options);
  }

  election(name, options) {
    return locks.election(this.#owner, name, options);
  }

  barrier(name, parties, options) {
    return locks.barrier(this.#owner, name, parties, options);
  }

  counter(name) {
    return numbers.counter(this.#owner, name);
  }

  sequence(name, options) {
    return numbers.sequence(this.#owner, name, options);
  }

  rateLimiter(name, rate, options) {
    return numbers.rateLimiter(this.#owner, name, rate, options);
  }

  queue(name, settings) {
    return new Queue(this.#owner, name, settings);
  }

  queues(options) {
    return listQueues(this.#owner, options);
  }
}

class Store extends Stored {
  constructor(owner, name) {
    super(owner);
    Object.defineProperty(this, 'name', { value: name, enumerable: true });
  }
}

const replicaCount = (replicas) => Math.min(count(replicas, 'replicas') ?? 0, 2 ** 32 - 1);

// The named stores of one node.
class Stores {
  #node;
  #known = new Map();  // { owner, store } by serial

  constructor(node) {
    this.#node = node;
  }

  // Of all stores, also the default one.
  owners() {
    return [...new Set([this.#node, ...Array.from(this.#known.values(), ({ owner }) => owner)])];
  }

  get(name) {
    const node = this.#node;
    const found = text(name, 'name') === '' ? [0] : native.store(node.handle, name);
    if (typeof found === 'number') {
      const { name: code, text: message } = Object.values(errors).find(({ number }) => number === found);
      throw AspenError.local(code, message);
    }
    const [serial, handle] = found;
    if (!this.#known.has(serial)) {
      const owner = serial === 0 ? node : {
        handle,
        get closed() { return node.closed; },
        get interceptors() { return node.interceptors; },
      };
      if (serial !== 0) nameStore(handle, name, node.handle);
      this.#known.set(serial, { owner, store: new Store(owner, name) });
    }
    return this.#known.get(serial).store;
  }

  async create(name, options) {
    const { replicas, ...call } = knownOptions(options, 'replicas');
    await invoke(api.storeCreate, this.#node.handle, call, text(name, 'name'), replicaCount(replicas));
    return this.get(name);
  }

  async delete(name, options) {
    await invoke(api.storeDelete, this.#node.handle, options, text(name, 'name'));
  }

  async list(options) {
    return invoke(api.storeList, this.#node.handle, options);
  }
}

module.exports = { Store, Stored, Stores, replicaCount };
