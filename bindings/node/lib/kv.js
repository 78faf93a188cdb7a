'use strict';

const native = require('./native.js');
const { Batch } = require('./batch.js');
const { bytes, nanoseconds, uint64, checkOptions, collectSoon, fenceOf, leaseNumber, runOn } = require('./call.js');
const { expectation } = require('./compare.js');
const { directories, moveDirectory, openDirectory, removeDirectory } = require('./directory.js');
const { createIndex, dropIndex, indexes, scanIndex } = require('./index_scan.js');
const { compact, quotas, setQuota } = require('./keeping.js');
const { bounds } = require('./keys.js');
const { attach, grant, leaseOf, leases } = require('./lease.js');
const { pages } = require('./pages.js');
const { firstEntry, outcome } = require('./result.js');
const { openBranch, transact } = require('./transaction.js');
const { openWatch } = require('./watch.js');
const { rulesOf } = require('./base/handle_rules.js');
const { checkKnown } = require('./base/options.js');

// The store of a node. See index.d.ts.
class KV {
  #handle;

  constructor(handle) {
    this.#handle = handle;
  }

  async put(key, value, options) {
    checkKnown(rulesOf(this.#handle), 'kv.put', options, 'put');
    const k = bytes(key, 'key');
    const v = bytes(value, 'value');
    const { lease, previous, ttlMs } = checkOptions(options);
    if (ttlMs !== undefined && lease !== undefined) throw new TypeError('put takes lease or ttlMs, not both');
    const rest = [leaseNumber(lease), previous === true, ttlMs === undefined ? undefined : nanoseconds(ttlMs, 'ttlMs')];
    const done = await this.#write(options, (...call) => native.put(...call, k, v, ...rest));
    if (previous !== true) return done;
    const { revision, results: [change] } = outcome(done);
    return { revision, previous: change.previous };
  }

  async get(key, options) {
    checkKnown(rulesOf(this.#handle), 'kv.get', options, 'get');
    const k = bytes(key, 'key');
    const { revision, stalenessMs } = checkOptions(options);
    const at = uint64(revision, 'revision');
    const stalenessNs = nanoseconds(stalenessMs, 'stalenessMs');
    return firstEntry(await this.#run(options, (handle, tag, timeoutNs, consistency) => {
      collectSoon();
      return native.get(handle, tag, timeoutNs, consistency, k, at, stalenessNs);
    }));
  }

  async delete(key, options) {
    checkKnown(rulesOf(this.#handle), 'kv.delete', options, 'delete');
    const k = bytes(key, 'key');
    const asked = checkOptions(options).previous === true;
    const { revision, results: [{ existed, previous }] } =
      outcome(await this.#write(options, (...call) => native.delete(...call, k, asked)));
    return { existed, revision, previous };
  }

  async deleteRange(keys, options) {
    checkKnown(rulesOf(this.#handle), 'kv.deleteRange', keys, 'keys');
    checkKnown(rulesOf(this.#handle), 'kv.deleteRange', options, 'write');
    const range = bounds(keys);
    const { results: [{ count }] } =
      outcome(await this.#write(options, (...call) => native.deleteRange(...call, ...range)));
    return count;
  }

  async cas(key, value, expect, options) {
    checkKnown(rulesOf(this.#handle), 'kv.cas', options, 'cas');
    const k = bytes(key, 'key');
    const v = bytes(value, 'value');
    const expected = expectation(expect);
    const lease = leaseNumber(checkOptions(options).lease);
    const { succeeded, revision, current } =
      outcome(await this.#write(options, (...call) => native.cas(...call, k, ...expected, v, lease)));
    return { succeeded, revision, current };
  }

  range(options) {
    checkKnown(rulesOf(this.#handle), 'kv.range', options, 'range');
    return pages(options, (request) => this.#run(options, (...call) => native.range(...call, request)));
  }

  batch() {
    return new Batch(this.#handle, (batch, options) => this.#write(options, (...call) => native.apply(...call, batch)));
  }

  async transact(fn, options) {
    checkKnown(rulesOf(this.#handle), 'kv.transact', options, 'transact');
    return transact(this.#handle, fn, options);
  }

  async branch(prefix, options) {
    checkKnown(rulesOf(this.#handle), 'kv.branch', options);
    return openBranch(this.#handle, undefined, prefix, options);
  }

  async watch(options) {
    checkKnown(rulesOf(this.#handle), 'kv.watch', options, 'watch');
    return openWatch(this.#handle, options);
  }

  async grant(ttlMs, options) {
    checkKnown(rulesOf(this.#handle), 'kv.grant', options);
    return grant(this.#handle, ttlMs, options);
  }

  async attach(key, lease, options) {
    checkKnown(rulesOf(this.#handle), 'kv.attach', options);
    return attach(this.#handle, key, lease, options);
  }

  lease(id) {
    return leaseOf(this.#handle, id);
  }

  leases(options) {
    checkKnown(rulesOf(this.#handle), 'kv.leases', options);
    return leases(this.#handle, checkOptions(options));
  }

  async compact(revision, options) {
    checkKnown(rulesOf(this.#handle), 'kv.compact', options);
    return compact(this.#handle, revision, options);
  }

  async setQuota(prefix, quota, options) {
    checkKnown(rulesOf(this.#handle), 'kv.setQuota', quota, 'quota');
    checkKnown(rulesOf(this.#handle), 'kv.setQuota', options);
    return setQuota(this.#handle, prefix, quota, options);
  }

  async quotas(options) {
    checkKnown(rulesOf(this.#handle), 'kv.quotas', options);
    return quotas(this.#handle, options);
  }

  async createIndex(name, prefix, extractor, options) {
    checkKnown(rulesOf(this.#handle), 'kv.createIndex', options);
    return createIndex(this.#handle, name, prefix, extractor, options);
  }

  async dropIndex(name, options) {
    checkKnown(rulesOf(this.#handle), 'kv.dropIndex', options);
    return dropIndex(this.#handle, name, options);
  }

  async indexes(options) {
    checkKnown(rulesOf(this.#handle), 'kv.indexes', options);
    return indexes(this.#handle, options);
  }

  scanIndex(name, options) {
    checkKnown(rulesOf(this.#handle), 'kv.scanIndex', options, 'scanIndex');
    return scanIndex(this.#handle, name, options);
  }

  async directory(path, options) {
    checkKnown(rulesOf(this.#handle), 'kv.directory', options, 'directory');
    return openDirectory(this.#handle, path, options);
  }

  directories(path, options) {
    checkKnown(rulesOf(this.#handle), 'kv.directories', options);
    return directories(this.#handle, path, options);
  }

  async moveDirectory(from, to, options) {
    checkKnown(rulesOf(this.#handle), 'kv.moveDirectory', options);
    return moveDirectory(this.#handle, from, to, options);
  }

  async removeDirectory(path, options) {
    checkKnown(rulesOf(this.#handle), 'kv.removeDirectory', options);
    return removeDirectory(this.#handle, path, options);
  }

  #write(options, submit) {
    const { fence } = checkOptions(options);
    if (fence === undefined) return this.#run(options, submit);
    const checked = fenceOf(fence);
    return this.#run(options, (handle, tag, timeoutNs) => submit(handle, tag, timeoutNs, checked));
  }

  #run(options, submit) {
    return runOn(this.#handle, options, submit);
  }
}

module.exports = { KV };
