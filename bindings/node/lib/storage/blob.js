// Blobs. See types/blob.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { bytes, count, nanoseconds, text } = require('../call.js');
const { invoke, knownOptions } = require('../base/operation.js');
const { isBytes } = require('../base/realm.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

const CHUNK_BYTES = 2 ** 20;
const PUT_BYTES = 8 * CHUNK_BYTES;  // more is sent through a writer
const READ_BYTES = 64 * CHUNK_BYTES;

/** @type {(info: api.BlobInfo) => aspen.BlobInfo} */
const toInfo = ({ digest, size, replicas, holders, pins, location, code, shardHolders }) =>
  ({ digest, size: Number(size), replicas, holders, pins, location: location || null, code: code || null, shardHolders });

/** @type {(value: number, what: string) => number} */
function byteCount(value, what) {
  if (!Number.isSafeInteger(value) || value < 0) throw new RangeError(`${what} must be whole and at least 0`);
  return value;
}

/** @type {(options?: aspen.BlobPutOptions) => [aspen.CallOptions, number, string, number, string, string]} */
function putOptions(options) {
  const { replicas, pin = '', ttlMs, channel = '', code = '', ...call } =
    knownOptions(options, 'replicas', 'pin', 'ttlMs', 'channel', 'code');
  const copies = Math.min(count(replicas, 'replicas') ?? 0, 2 ** 32 - 1);
  return [call, copies, text(pin, 'pin'), nanoseconds(ttlMs, 'ttlMs'), text(channel, 'channel'), text(code, 'code')];
}

/** @implements {aspen.BlobReader} */
class BlobReader {
  #handle;
  #call;

  /**
   * @param {Owner} owner
   * @param {api.BlobReaderHandle} handle
   * @param {api.BlobInfo} info
   * @param {aspen.CallOptions | undefined} call
   */
  constructor(owner, handle, info, call) {
    Object.defineProperty(this, 'owner', { value: owner });  // keeps the node from being collected
    this.#handle = handle;
    this.#call = call;
    this.digest = info.digest;
    this.size = Number(info.size);
  }

  /** @type {aspen.BlobReader['read']} */
  async read(offset = 0, length = this.size, options = this.#call) {
    const end = Math.min(byteCount(offset, 'offset') + byteCount(length, 'length'), this.size);
    const parts = [];
    for (let at = offset; at < end; at += READ_BYTES) {
      const size = BigInt(Math.min(READ_BYTES, end - at));
      parts.push(await invoke(api.blobReaderRead, this.#handle, options, BigInt(at), size));
    }
    return parts.length === 1 ? parts[0] : Buffer.concat(parts);
  }

  async* [Symbol.asyncIterator]() {
    try {
      for (let at = 0; at < this.size; at += CHUNK_BYTES) yield await this.read(at, CHUNK_BYTES);
    } finally {
      this.close();
    }
  }

  close() {
    api.blobReaderClose(this.#handle);
  }

  [Symbol.dispose]() {
    this.close();
  }
}

/** @implements {aspen.Blobs} */
class Blobs {
  #owner;
  /** @type {Set<api.BlobFilesHandle>} kept from the garbage collector until they are closed */
  #stores = new Set();

  /** @param {Owner} owner */
  constructor(owner) {
    this.#owner = owner;
  }

  /** @type {aspen.Blobs['put']} */
  async put(data, options) {
    const [call, ...put] = putOptions(options);
    const whole = typeof data === 'string' || isBytes(data) ? bytes(data, 'data') : null;
    if (whole !== null && whole.length <= PUT_BYTES) {
      return (await invoke(api.blobPut, this.#owner.handle, call, whole, ...put)).digest;
    }
    const parts = whole === null ? /** @type {AsyncIterable<Uint8Array | string>} */ (data) : [whole];
    if (!(Symbol.asyncIterator in Object(parts) || Symbol.iterator in Object(parts))) {
      throw new TypeError('data must be bytes, a string, a stream or an iterable of bytes');
    }
    // Created inside the loop: a stream that fails before it is iterated would throw an unhandled 'error' event.
    /** @type {api.BlobWriterHandle | undefined} */
    let writer;
    const create = () => invoke(api.blobCreate, this.#owner.handle, call, ...put);
    try {
      for await (const given of parts) {
        const part = bytes(given, 'a part of the data');
        writer ??= await create();
        for (let at = 0; at < part.length; at += CHUNK_BYTES) {
          await invoke(api.blobWriterWrite, writer, call, part.subarray(at, at + CHUNK_BYTES));
        }
      }
      writer ??= await create();
      return (await invoke(api.blobWriterFinish, writer, call)).digest;
    } finally {
      if (writer !== undefined) api.blobWriterClose(writer);
    }
  }

  /** @type {aspen.Blobs['get']} */
  async get(digest, options) {
    const { offset, length, ...call } = knownOptions(options, 'offset', 'length');
    const reader = await this.open(digest, call);
    try {
      return await reader.read(offset, length);
    } finally {
      reader.close();
    }
  }

  /** @type {aspen.Blobs['open']} */
  async open(digest, options) {
    const handle = await invoke(api.blobOpen, this.#owner.handle, options, text(digest, 'digest'));
    return new BlobReader(this.#owner, handle, await invoke(api.blobReaderInfo, handle, {}), options);
  }

  /** @type {aspen.Blobs['stat']} */
  async stat(digest, options) {
    return toInfo(await invoke(api.blobStat, this.#owner.handle, options, text(digest, 'digest')));
  }

  /** @type {aspen.Blobs['list']} */
  async* list(options) {
    for (let after = ''; ;) {
      const page = await invoke(api.blobList, this.#owner.handle, options, after);
      if (page.length === 0) return;
      yield* page.map(toInfo);
      after = page[page.length - 1].digest;
    }
  }

  /** @type {aspen.Blobs['pin']} */
  async pin(digest, name = '', options = {}) {
    const { ttlMs, ...call } = knownOptions(options, 'ttlMs');
    return toInfo(await invoke(api.blobPin, this.#owner.handle, call, text(digest, 'digest'), text(name, 'name'),
      nanoseconds(ttlMs, 'ttlMs')));
  }

  /** @type {aspen.Blobs['unpin']} */
  async unpin(digest, name = '', options = {}) {
    return toInfo(await invoke(api.blobUnpin, this.#owner.handle, options, text(digest, 'digest'), text(name, 'name')));
  }

  /** @type {aspen.Blobs['convert']} */
  async convert(digest, options) {
    const [call, replicas, , , , code] = putOptions(knownOptions(options, 'code', 'replicas', 'outside'));
    const outside = text(options?.outside ?? '', 'outside');
    const { handle } = this.#owner;
    return toInfo(await invoke(api.blobConvert, handle, call, text(digest, 'digest'), code, replicas, outside));
  }

  /** @type {aspen.Blobs['gc']} */
  async gc(options) {
    const { graceMs, ...call } = knownOptions(options, 'graceMs');
    const graceNs = graceMs === 0 ? 0 : nanoseconds(graceMs, 'graceMs');
    const freed = await invoke(api.blobCollect, this.#owner.handle, call, graceNs);
    return { blobs: Number(freed.blobs), bytes: Number(freed.bytes) };
  }

  /** @type {aspen.Blobs['link']} */
  async link(location, options) {
    const [call, ...put] = putOptions(options);
    return (await invoke(api.blobLink, this.#owner.handle, call, text(location, 'location'), ...put)).digest;
  }

  /** @type {aspen.Blobs['serveFiles']} */
  async serveFiles(store, directory, options) {
    const handle = await invoke(api.blobServeFiles, this.#owner.handle, options, text(store, 'store'),
      text(directory, 'directory'));
    this.#stores.add(handle);
    const close = () => {
      this.#stores.delete(handle);
      api.blobFilesClose(handle);
    };
    return { close, [Symbol.dispose]: close };
  }

  /** @type {aspen.Blobs['configure']} */
  async configure(options) {
    const { capacityBytes, cacheBytes, repairAfterMs, ...call } =
      knownOptions(options, 'capacityBytes', 'cacheBytes', 'repairAfterMs');
    const cache = cacheBytes === 0 ? 1 : count(cacheBytes, 'cacheBytes');
    await invoke(api.blobConfigure, this.#owner.handle, call, BigInt(count(capacityBytes, 'capacityBytes') ?? 0),
      BigInt(cache ?? 0), nanoseconds(repairAfterMs, 'repairAfterMs'));
  }
}

/**
 * @param {string} digest
 * @param {aspen.CallOptions & { ttlMs?: number }} options
 */
function pinStep(digest, name = '', options = {}) {
  return [text(digest, 'digest'), text(name, 'name'), nanoseconds(knownOptions(options, 'ttlMs').ttlMs, 'ttlMs')];
}

module.exports = { Blobs, putOptions, pinStep };
