// Replicated collections. See types/collections.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { bytes, text } = require('../call.js');
const { invoke, knownOptions } = require('../base/operation.js');
const { Reader } = require('../base/reader.js');
const { withRevision } = require('../pages.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

const PUT = api.COLLECTION_ACTION_PUT;
const POP = api.COLLECTION_ACTION_POP;
const BY_KEY = api.COLLECTION_QUERY_KEY;
const BY_INDEX = api.COLLECTION_QUERY_INDEX;
const PAGE_TIMEOUT_MS = 10_000;

/** @type {Record<number, aspen.CollectionChange['kind']>} */
const CHANGES = {
  [api.COLLECTION_CHANGE_PUT]: 'put',
  [api.COLLECTION_CHANGE_INSERT]: 'insert',
  [api.COLLECTION_CHANGE_REMOVE]: 'remove',
};

/** @type {(items: unknown, what: string) => Uint8Array[]} */
const byteList = (items, what) => Array.from(Array.isArray(items) ? items : [items], (item) => bytes(item, what));
/** @type {(value: aspen.Bytes | null) => aspen.Bytes[]} */
const noneOrOne = (value) => (value === null ? [] : [value]);
/** @type {(result: api.CollectionResult) => Buffer | null} */
const valueOf = ({ count, value }) => (count > 0n ? value : null);
/** @type {(result: api.CollectionResult) => aspen.PriorityItem | null} */
const itemOf = ({ count, key, priority, value }) => (count > 0n ? { key, priority, value } : null);
/** @type {(item: api.CollectionItem) => aspen.CollectionChange} */
const changeOf = ({ change, index, ...rest }) => ({ kind: CHANGES[change], index: Number(index), ...rest });

/** @param {number | bigint} number */
function signed(number) {
  if (typeof number === 'bigint' || Number.isSafeInteger(number)) return BigInt(number);
  throw new TypeError('an index or a priority must be an integer');
}

class Collection {
  #owner;
  #kind;

  /**
   * @param {Owner} owner
   * @param {number} kind
   * @param {string} name
   */
  constructor(owner, kind, name) {
    this.#owner = owner;
    this.#kind = kind;
    this.name = text(name, 'name');
  }

  /**
   * @protected
   * @param {aspen.CallOptions | undefined} options
   * @param {number} action
   * @param {unknown} keys
   * @param {unknown} values
   * @param {aspen.Bytes[]} expected
   */
  write(options, action, keys, values, number = 0n, expected = []) {
    return invoke(api.collectionWrite, this.#owner.handle, options, this.#kind, this.name, action,
      byteList(keys, 'a key'), byteList(values, 'a value'), number, byteList(expected, 'expected'));
  }

  /**
   * @protected
   * @param {aspen.CallOptions | undefined} options
   * @param {aspen.Bytes[]} keys
   * @param {aspen.Bytes | null} expected
   * @param {aspen.Bytes | null} value
   */
  async swap(options, keys, expected, value) {
    const done = await this.write(options, api.COLLECTION_ACTION_SWAP, keys, noneOrOne(value), 0n, noneOrOne(expected));
    return done.count > 0n;
  }

  /**
   * @protected
   * @param {aspen.LocalOptions | undefined} options
   * @param {number} query
   * @param {aspen.Bytes} key
   */
  read(options, query, key, index = 0n) {
    const { local = false, ...call } = knownOptions(options, 'local');
    const node = this.#owner.handle;
    return invoke(api.collectionRead, node, call, this.#kind, this.name, query, bytes(key, 'a key'), index, local);
  }

  /**
   * @protected
   * @param {aspen.CallOptions | undefined} options
   */
  firstValue(options) {
    return invoke(api.collectionWait, this.#owner.handle, options, this.#kind, this.name);
  }

  /**
   * @protected
   * @template T
   * @param {aspen.LocalOptions | undefined} options
   * @param {(item: api.CollectionItem) => T} pick
   */
  scan(options, pick) {
    return withRevision((/** @type {(revision: bigint) => void} */ note) => this.#walk(options, pick, note));
  }

  /**
   * @template T
   * @param {aspen.LocalOptions | undefined} options
   * @param {(item: api.CollectionItem) => T} pick
   * @param {(revision: bigint) => void} note
   */
  async *#walk(options, pick, note) {
    const { local = false, timeoutMs = PAGE_TIMEOUT_MS, signal } = knownOptions(options, 'local');
    const [node, call] = [this.#owner.handle, { timeoutMs, signal }];
    const feed = await invoke(api.collectionFeedOpen, node, call, this.#kind, this.name, true, false, local, 0n);
    try {
      note((await invoke(api.collectionFeedDescribe, feed, call)).revision);
      for (let page; (page = await invoke(api.collectionFeedNext, feed, call)).length > 0;) yield* page.map(pick);
    } finally {
      api.collectionFeedClose(feed);
    }
  }

  /** @type {aspen.Collection['size']} */
  async size(options) {
    return Number((await this.read(options, api.COLLECTION_QUERY_SIZE, '')).size);
  }

  /** @type {aspen.Collection['clear']} */
  async clear(options) {
    return Number((await this.write(options, api.COLLECTION_ACTION_CLEAR, [], [])).count);
  }

  /** @type {aspen.Collection['watch']} */
  async watch(options) {
    const { initial = false, revision = 0n, ...call } = knownOptions(options, 'initial', 'revision');
    const node = this.#owner.handle;
    const feed = await invoke(api.collectionFeedOpen, node, call, this.#kind, this.name, initial, true, false, revision);
    return new Reader(
      this.#owner,
      async (read) => (await invoke(api.collectionFeedNext, feed, read)).map(changeOf),
      () => api.collectionFeedClose(feed),
      call.signal);
  }
}

class KeyedCollection extends Collection {
  /** @type {aspen.KeyedCollection['remove']} */
  async remove(keys, options) {
    return Number((await this.write(options, api.COLLECTION_ACTION_REMOVE, keys, [])).count);
  }
}

class ReplicatedMap extends KeyedCollection {
  /** @type {aspen.ReplicatedMap['get']} */
  async get(key, options) {
    return valueOf(await this.read(options, BY_KEY, key));
  }

  /** @type {aspen.ReplicatedMap['put']} */
  async put(key, value, options) {
    await this.write(options, PUT, [key], [value]);
  }

  /** @type {aspen.ReplicatedMap['update']} */
  async update(entries, options) {
    const pairs = [...entries];
    if (!pairs.every(Array.isArray)) throw new TypeError('entries must be [key, value] pairs');
    await this.write(options, PUT, pairs.map(([key]) => key), pairs.map(([, value]) => value));
  }

  /** @type {aspen.ReplicatedMap['compareAndSet']} */
  async compareAndSet(key, expected, value, options) {
    return this.swap(options, [key], expected, value);
  }

  /** @type {aspen.ReplicatedMap['items']} */
  items(options) {
    return this.scan(options, ({ key, value }) => /** @type {[Buffer, Buffer]} */ ([key, value]));
  }
}

class ReplicatedSet extends KeyedCollection {
  /** @type {aspen.ReplicatedSet['add']} */
  async add(members, options) {
    return Number((await this.write(options, PUT, members, [])).count);
  }

  /** @type {aspen.ReplicatedSet['contains']} */
  async contains(member, options) {
    return (await this.read(options, BY_KEY, member)).count > 0n;
  }

  /** @type {aspen.ReplicatedSet['items']} */
  items(options) {
    return this.scan(options, ({ key }) => key);
  }
}

class ReplicatedList extends Collection {
  /** @type {aspen.ReplicatedList['append']} */
  async append(values, options) {
    return Number((await this.write(options, api.COLLECTION_ACTION_APPEND, [], values)).size);
  }

  /** @type {aspen.ReplicatedList['insert']} */
  async insert(index, values, options) {
    return Number((await this.write(options, api.COLLECTION_ACTION_INSERT, [], values, signed(index))).size);
  }

  /** @type {aspen.ReplicatedList['get']} */
  async get(index, options) {
    return valueOf(await this.read(options, BY_INDEX, '', signed(index)));
  }

  /** @type {aspen.ReplicatedList['set']} */
  async set(index, value, options) {
    await this.write(options, PUT, [], [value], signed(index));
  }

  /** @type {aspen.ReplicatedList['pop']} */
  async pop(index, options) {
    return valueOf(await this.write(options, POP, [], [], signed(index ?? -1)));
  }

  /** @type {aspen.ReplicatedList['items']} */
  items(options) {
    return this.scan(options, ({ value }) => value);
  }
}

class ReadableCell extends Collection {
  /** @type {aspen.ReadableCell['get']} */
  async get(options) {
    return valueOf(await this.read(options, BY_KEY, ''));
  }

  /** @type {aspen.ReadableCell['wait']} */
  async wait(options) {
    return this.firstValue(options);
  }
}

class Cell extends ReadableCell {
  /** @type {aspen.Cell['set']} */
  async set(value, options) {
    await this.write(options, PUT, [], [value]);
  }

  /** @type {aspen.Cell['compareAndSet']} */
  async compareAndSet(expected, value, options) {
    return this.swap(options, [], expected, value);
  }
}

class OnceCell extends ReadableCell {
  /** @type {aspen.OnceCell['set']} */
  async set(value, options) {
    return (await this.write(options, PUT, [], [value])).count > 0n;
  }
}

class PriorityQueue extends KeyedCollection {
  /** @type {aspen.PriorityQueue['push']} */
  async push(key, priority, value, options) {
    await this.write(options, PUT, [key], [value ?? ''], signed(priority));
  }

  /** @type {aspen.PriorityQueue['get']} */
  async get(key, options) {
    return itemOf(await this.read(options, BY_KEY, key));
  }

  /** @type {aspen.PriorityQueue['min']} */
  async min(options) {
    return itemOf(await this.read(options, BY_INDEX, '', 0n));
  }

  /** @type {aspen.PriorityQueue['max']} */
  async max(options) {
    return itemOf(await this.read(options, BY_INDEX, '', -1n));
  }

  /** @type {aspen.PriorityQueue['popMin']} */
  async popMin(options) {
    return itemOf(await this.write(options, POP, [], [], 0n));
  }

  /** @type {aspen.PriorityQueue['popMax']} */
  async popMax(options) {
    return itemOf(await this.write(options, POP, [], [], -1n));
  }

  /** @type {aspen.PriorityQueue['items']} */
  items(options) {
    return this.scan(options, ({ key, priority, value }) => ({ key, priority, value }));
  }
}

/** @type {Record<string, (owner: Owner, name: string) => Collection>} */
const collections = {
  map: (owner, name) => new ReplicatedMap(owner, api.COLLECTION_KIND_MAP, name),
  set: (owner, name) => new ReplicatedSet(owner, api.COLLECTION_KIND_SET, name),
  list: (owner, name) => new ReplicatedList(owner, api.COLLECTION_KIND_LIST, name),
  cell: (owner, name) => new Cell(owner, api.COLLECTION_KIND_CELL, name),
  once: (owner, name) => new OnceCell(owner, api.COLLECTION_KIND_ONCE, name),
  priorityQueue: (owner, name) => new PriorityQueue(owner, api.COLLECTION_KIND_PRIORITY_QUEUE, name),
};

module.exports = { collections };
