// The documents layer. See types/docs.d.ts.
'use strict';

const { text } = require('../call.js');
const { knownOptions } = require('../base/operation.js');

/** @import * as aspen from '../index.js' */

/** @type {(parts: Uint8Array | readonly Uint8Array[]) => string} */
const toBase64 = (parts) => Buffer.concat(Array.isArray(parts) ? parts : [parts]).toString('base64');

/** @type {(reply: any) => aspen.DocumentInfo} */
const toInfo = ({ name, id, heads, changes, waiting, bytes }) => ({ name, id, heads, changes, waiting, bytes });

/** @type {(reply: any) => aspen.DocumentChanges} */
const toChanges = (reply) => ({ ...toInfo(reply), data: Buffer.from(reply.data, 'base64') });

/** @implements {aspen.Document} */
class Document {
  #plugins;
  #named;

  /**
   * @param {aspen.Plugins} plugins
   * @param {string} name
   */
  constructor(plugins, name) {
    this.#plugins = plugins;
    this.#named = { name: text(name, 'name'), id: '' };
  }

  /** @type {(method: string, members: object, options?: aspen.CallOptions) => Promise<any>} */
  async #call(method, members, options) {
    const request = { ...members, ...this.#named };
    /** @type {any} */
    const reply = await this.#plugins.call(`docs.${method}`, request, { ...knownOptions(options), load: true });
    this.#named.id = reply.id ?? this.#named.id;
    return reply;
  }

  /** @type {aspen.Document['json']} */
  async json(options) {
    return (await this.#call('json', { info: true }, options)).value;
  }

  /** @type {aspen.Document['info']} */
  async info(options) {
    return toInfo(await this.#call('info', {}, options));
  }

  /** @type {aspen.Document['apply']} */
  async apply(changes, options) {
    return toInfo(await this.#call('apply', { data: toBase64(changes) }, options));
  }

  /** @type {aspen.Document['save']} */
  async save(options) {
    return (await this.changes([], options)).data;
  }

  /** @type {aspen.Document['changes']} */
  async changes(since, options) {
    return toChanges(await this.#call('changes', { since }, options));
  }

  /** @type {aspen.Document['set']} */
  async set(path, value, options) {
    return toInfo(await this.#call('set', { path, value }, options));
  }

  /** @type {aspen.Document['unset']} */
  async unset(path, options) {
    return toInfo(await this.#call('unset', { path }, options));
  }

  /** @type {aspen.Document['sync']} */
  async sync(message, options) {
    return Buffer.from((await this.#call('sync', { messages: [toBase64(message)] }, options)).message, 'base64');
  }

  /** @type {(options?: aspen.CallOptions & { json?: boolean, since?: readonly string[] }) => AsyncGenerator<any, void>} */
  async* watch(options) {
    const { json = false, since = [], ...common } = knownOptions(options, 'json', 'since');
    const parts = this.#plugins.callStream('docs.watch', { ...this.#named, json, since }, { ...common, load: true });
    for await (const part of parts) yield json ? part : toChanges(part);
  }

  /** @type {aspen.Document['compact']} */
  async compact(options) {
    const { dropWaiting = false, ...common } = knownOptions(options, 'dropWaiting');
    return toInfo(await this.#call('compact', { drop_waiting: dropWaiting }, common));
  }

  /** @type {aspen.Document['delete']} */
  async delete(options) {
    return (await this.#call('delete', {}, options)).existed;
  }
}

/** @implements {aspen.Docs} */
class Docs {
  #plugins;

  /** @param {aspen.Plugins} plugins */
  constructor(plugins) {
    this.#plugins = plugins;
  }

  /** @type {aspen.Docs['open']} */
  open(name) {
    return new Document(this.#plugins, name);
  }

  /** @type {aspen.Docs['list']} */
  async list(prefix = '', options = undefined) {
    /** @type {aspen.DocumentInfo[]} */
    const found = [];
    for (;;) {
      const request = { prefix, after: found.at(-1)?.name ?? '' };
      /** @type {any} */
      const page = await this.#plugins.call('docs.list', request, { ...knownOptions(options), load: true });
      found.push(...page.documents);
      if (!page.more) return found;
    }
  }
}

module.exports = { Docs };
