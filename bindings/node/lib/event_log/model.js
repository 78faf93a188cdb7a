// The task and memory models. See types/fold.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { bytes, text } = require('../call.js');
const { Progress, positionAfter } = require('./fold.js');
const { count32, milliseconds } = require('./log_values.js');
const { invoke, knownOptions, tagList } = require('../base/operation.js');
const { Reader } = require('../base/reader.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */
/** @typedef {aspen.TaskQuery & aspen.MemoryQuery} Query */
/** @typedef {aspen.TaskFields & aspen.MemoryFields & { id?: string }} Fields */

const ORDERS = ['created', 'updated', 'id'];  // by their numbers in the engine
const TIME_BOUNDS = /** @type {const} */ (['createdSince', 'createdBefore', 'updatedSince', 'updatedBefore']);
const CONDITIONS = ['ids', 'contains', 'tags', 'anyTags', ...TIME_BOUNDS];
const QUERY_OPTIONS = ['order', 'reverse', 'limit', 'local', 'offset'];

/** @type {(value?: boolean) => number} */
const mark = (value) => (value === undefined ? api.MODEL_MARK_ANY : value ? api.MODEL_MARK_YES : api.MODEL_MARK_NO);

/**
 * No item has an empty id or tag, so an empty list matches nothing.
 * @type {(texts: readonly string[] | undefined, what: string) => string[]}
 */
function oneOf(texts, what) {
  if (texts === undefined) return [];
  if (!Array.isArray(texts)) throw new TypeError(`${what} must be an array of strings`);
  return texts.length > 0 ? texts.map((one) => text(one, what)) : [''];
}

/** @param {api.ModelItem} item */
const common = ({ id, tags, createdUs, updatedUs }) =>
  ({ id, tags, created: new Date(Number(createdUs / 1000n)), updated: new Date(Number(updatedUs / 1000n)) });

/**
 * @template T
 * @implements {aspen.Model<T, Query>}
 */
class Model extends Progress {
  #owner;
  #handle;
  #names;
  #toItem;

  /**
   * @param {Owner} owner
   * @param {api.FoldHandle} handle
   * @param {string[]} names of the conditions that only this model has
   * @param {(item: api.ModelItem) => T} toItem
   */
  constructor(owner, handle, names, toItem) {
    super(handle);
    this.#owner = owner;
    this.#handle = handle;
    this.#names = names;
    this.#toItem = toItem;
  }

  /**
   * @protected
   * @type {(action: number, fields: Fields) => Promise<T>}
   */
  async write(action, { id = '', title, content = title, completed, pinned = completed, tags, source, ...call }) {
    return this.#toItem(await invoke(api.modelWrite, this.#handle, call, action, text(id, 'id'),
      content !== undefined, text(content ?? '', 'the text'), tags !== undefined, tagList(tags),
      source !== undefined, text(source ?? '', 'source'), mark(pinned)));
  }

  /**
   * @template Result
   * @param {(...args: Parameters<typeof api.modelQuery>) => Promise<Result>} operation
   * @param {Query} [query]
   */
  #select(operation, query) {
    const given = knownOptions(query, ...this.#names, ...CONDITIONS, ...QUERY_OPTIONS);
    const { order = 'created', reverse = false, local = false, timeoutMs, signal } = given;
    if (!ORDERS.includes(order)) throw new RangeError(`order must be one of ${ORDERS.join(', ')}`);
    const [a, b, c, d] = TIME_BOUNDS.map((name) =>
      (given[name] === undefined ? 0n : BigInt(Math.max(1, Math.round(milliseconds(given[name], name) * 1000)))));
    return invoke(operation, this.#handle, { timeoutMs, signal }, oneOf(given.ids, 'ids'),
      text(given.contains ?? '', 'contains'), tagList(given.tags), oneOf(given.anyTags, 'anyTags'),
      text(given.source ?? '', 'source'), mark(given.completed ?? given.pinned), a, b, c, d, ORDERS.indexOf(order),
      reverse, count32(given.limit, 'limit'), positionAfter(given.offset), local);
  }

  /** @type {aspen.Model<T, Query>['get']} */
  async get(id, options) {
    return (await this.query({ ...knownOptions(options, 'local'), ids: [id] }))[0] ?? null;
  }

  /** @type {aspen.Model<T, Query>['query']} */
  async query(query) {
    return (await this.#select(api.modelQuery, query)).map(this.#toItem);
  }

  /** @type {aspen.Model<T, Query>['count']} */
  async count(query) {
    return Number((await this.#select(api.modelQueryCount, query)).count);
  }

  /** @type {aspen.Model<T, Query>['watch']} */
  async watch(query) {
    const watch = await this.#select(api.modelWatchOpen, query);
    const snapshot = (await invoke(api.modelWatchSnapshot, watch, {})).map(this.#toItem);
    const changes = new Reader(
      this.#owner,
      async (read) => (await invoke(api.modelWatchNext, watch, read))
        .map((item) => ({ id: item.id, item: item.removed ? null : this.#toItem(item) })),
      () => api.modelWatchClose(watch),
      query?.signal);
    return Object.assign(changes, { snapshot });
  }

  /** @type {aspen.Model<T, Query>['delete']} */
  async delete(id, options) {
    return this.write(api.MODEL_ACTION_REMOVE, { ...knownOptions(options), id });
  }

  /** @type {aspen.Model<T, Query>['export']} */
  async export(options) {
    return invoke(api.modelExport, this.#handle, options);
  }

  /** @type {aspen.Model<T, Query>['import']} */
  async import(lines, options) {
    return Number((await invoke(api.modelImport, this.#handle, options, bytes(lines, 'lines'))).count);
  }
}

/**
 * @extends {Model<aspen.Task>}
 * @implements {aspen.Tasks}
 */
class Tasks extends Model {
  /** @type {(owner: Owner, name?: string, options?: aspen.CallOptions) => Promise<Tasks>} */
  static async open(owner, name = 'tasks', options = {}) {
    const handle = await invoke(api.modelOpen, owner.handle, options, api.MODEL_KIND_TASKS, text(name, 'name'));
    return new Tasks(owner, handle, ['completed'],
      (item) => ({ ...common(item), title: item.text, completed: item.marked }));
  }

  /** @type {aspen.Tasks['create']} */
  async create(title, options) {
    return this.write(api.MODEL_ACTION_CREATE, { ...knownOptions(options, 'id', 'tags'), title });
  }

  /** @type {aspen.Tasks['update']} */
  async update(id, fields) {
    return this.write(api.MODEL_ACTION_UPDATE, { ...knownOptions(fields, 'title', 'completed', 'tags'), id });
  }

  /** @type {aspen.Tasks['complete']} */
  async complete(id, options) {
    return this.update(id, { ...knownOptions(options), completed: true });
  }
}

/**
 * @extends {Model<aspen.Memory>}
 * @implements {aspen.Memories}
 */
class Memories extends Model {
  /** @type {(owner: Owner, name?: string, options?: aspen.CallOptions) => Promise<Memories>} */
  static async open(owner, name = 'memories', options = {}) {
    const handle = await invoke(api.modelOpen, owner.handle, options, api.MODEL_KIND_MEMORIES, text(name, 'name'));
    return new Memories(owner, handle, ['pinned', 'source'],
      (item) => ({ ...common(item), content: item.text, pinned: item.marked, source: item.source }));
  }

  /** @type {aspen.Memories['store']} */
  async store(content, options) {
    return this.write(api.MODEL_ACTION_CREATE, { ...knownOptions(options, 'id', 'pinned', 'tags', 'source'), content });
  }

  /** @type {aspen.Memories['update']} */
  async update(id, fields) {
    return this.write(api.MODEL_ACTION_UPDATE, { ...knownOptions(fields, 'content', 'pinned', 'tags', 'source'), id });
  }
}

module.exports = { Memories, Tasks };
