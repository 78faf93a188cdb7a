// automerge-repo's storage on the documents layer. A Repo saves chunks and later replaces them with snapshots. Here each
// is merged into the one stored document instead, so removing a chunk changes nothing there. The adapter remembers a
// Repo's chunks, because the Repo never saves them again, even if the document is deleted or restored from a backup.
'use strict';

const { knownOptions } = require('../base/operation.js');
const { beforeNodeCloses } = require('./automerge_running.js');

/** @import * as aspen from '../index.js' */

const TIMEOUT_MS = 600_000; // a Repo does not retry, so calls wait for the end of an outage
const DOCUMENT_ID = /^[1-9A-HJ-NP-Za-km-z]{20,}$/; // base58 of 16 bytes and a checksum

/** @type {(key: string[]) => boolean} */
const isChunk = ([id, kind]) => DOCUMENT_ID.test(id) && (kind === 'snapshot' || kind === 'incremental');

/** @type {(key: string[]) => boolean} */
const coversDocument = (key) => key.length <= 2 && DOCUMENT_ID.test(key[0]) && (key[1] ?? 'snapshot') === 'snapshot';

class AspenStorageAdapter {
  #node;
  #prefix;
  #keyPrefix;
  #options;
  #started = false;
  /** @type {Map<string, Map<string, Uint8Array>>} By document and path. */
  #chunks = new Map();

  /**
   * @param {aspen.Node | aspen.Store} node
   * @param {{ prefix?: string, keyPrefix?: string, timeoutMs?: number }} [options]
   */
  constructor(node, options) {
    const given = knownOptions(options, 'prefix', 'keyPrefix');
    const { prefix = 'repo/', keyPrefix = `docs/${prefix}#repo/`, timeoutMs = TIMEOUT_MS } = given;
    if (!prefix.endsWith('/')) throw new TypeError('prefix must end in /');
    this.#node = node;
    this.#prefix = prefix;
    this.#keyPrefix = keyPrefix;
    this.#options = { timeoutMs };
  }

  /** @param {string[]} key */
  load(key) {
    return beforeNodeCloses(this.#node, this.#load(key));
  }

  /** @type {(key: string[], data: Uint8Array) => Promise<void>} */
  save(key, data) {
    return beforeNodeCloses(this.#node, this.#save(key, data));
  }

  /** @param {string[]} key */
  remove(key) {
    return beforeNodeCloses(this.#node, this.#remove(key));
  }

  /** @param {string[]} prefix */
  loadRange(prefix) {
    return beforeNodeCloses(this.#node, this.#loadRange(prefix));
  }

  /** @param {string[]} prefix */
  removeRange(prefix) {
    return beforeNodeCloses(this.#node, this.#removeRange(prefix));
  }

  /** @param {string[]} key */
  #path(key) {
    return this.#keyPrefix + key.map((part) => `${encodeURIComponent(part)}/`).join('');
  }

  /** @param {string[]} key */
  #document([id]) {
    return this.#node.docs.open(this.#prefix + id);
  }

  /** @param {string[]} key */
  #chunksOf([id]) {
    const chunks = this.#chunks.get(id) ?? new Map();
    this.#chunks.set(id, chunks);
    return chunks;
  }

  /** @param {string[]} key */
  async #load(key) {
    if (isChunk(key)) return this.#saved(key);
    const entry = await this.#node.kv.get(this.#path(key), this.#options);
    return entry ? new Uint8Array(entry.value) : undefined;
  }

  /** @param {string[]} key */
  async #saved(key) {
    try {
      return new Uint8Array(await this.#document(key).save(this.#options));
    } catch (error) {
      if (/** @type {aspen.AspenError} */ (error).code === 'NOT_FOUND') return undefined;
      throw error;
    }
  }

  /** @type {(key: string[], data: Uint8Array) => Promise<void>} */
  async #saveChunk(key, data) {
    for (;;) {
      const [document, chunks] = [this.#document(key), this.#chunksOf(key)];
      const { waiting } = await document.apply(data, this.#options);
      try {
        for (const earlier of waiting > 0 ? [...chunks.values()] : []) await document.apply(earlier, this.#options);
        chunks.set(this.#path(key), data);
        return;
      } catch (error) {
        // The document was deleted once more, and `data` with it.
        if (!['FENCED', 'NOT_FOUND'].includes(/** @type {aspen.AspenError} */ (error).code)) throw error;
      }
    }
  }

  /** @type {(key: string[], data: Uint8Array) => Promise<void>} */
  async #save(key, data) {
    if (isChunk(key)) return this.#saveChunk(key, data);
    // The layer cannot claim its prefix once that has other keys, so it must have started first.
    if (!this.#started) {
      await this.#node.plugins.call('docs.list', { prefix: this.#prefix, limit: 1 }, { ...this.#options, load: true });
      this.#started = true;
    }
    await this.#node.kv.put(this.#path(key), data, this.#options);
  }

  /** @param {string[]} key */
  async #remove(key) {
    if (isChunk(key)) this.#chunks.get(key[0])?.delete(this.#path(key));
    else await this.#node.kv.delete(this.#path(key), this.#options);
  }

  /** @param {string[]} prefix */
  async #loadRange(prefix) {
    const entries = [];
    for await (const entry of this.#node.kv.range({ prefix: this.#path(prefix), ...this.#options })) entries.push(entry);
    entries.sort((a, b) => Number(a.createRevision - b.createRevision));
    const chunks = entries.map(({ key, value }) => ({
      key: key.toString().slice(this.#keyPrefix.length, -1).split('/').map(decodeURIComponent),
      data: new Uint8Array(value),
    }));
    const data = coversDocument(prefix) ? await this.#saved(prefix) : undefined;
    if (!data) return chunks;
    const key = [prefix[0], 'snapshot', 'merged'];
    this.#chunksOf(key).set(this.#path(key), data);
    return [{ key, data }, ...chunks];
  }

  /** @param {string[]} prefix */
  async #removeRange(prefix) {
    if (coversDocument(prefix)) {
      await this.#document(prefix).delete(this.#options);
      this.#chunks.delete(prefix[0]);
    }
    await this.#node.kv.deleteRange({ prefix: this.#path(prefix) }, this.#options);
  }
}

module.exports = { AspenStorageAdapter };
