// The service registry. See types/registry.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { nanoseconds, text } = require('../call.js');
const { headerList, invoke, knownOptions } = require('../base/operation.js');
const { Reader } = require('../base/reader.js');
const { retain } = require('../base/retained.js');

/** @import * as aspen from '../index.js' */

/** @type {(rows: api.Endpoint[]) => aspen.Endpoint[]} */
const toEndpoints = (rows) => rows.map(({ service, ...endpoint }) => (service ? { ...endpoint, service } : endpoint));

/** @implements {aspen.Registry} */
class Registry {
  #owner;

  /** @param {import('../base/operation.js').Owner} owner */
  constructor(owner) {
    this.#owner = owner;
  }

  /** @type {aspen.Registry['register']} */
  async register(service, address, options) {
    const { metadata, healthy = true, ttlMs, probe = '', probeIntervalMs, ...call } =
      knownOptions(options, 'metadata', 'healthy', 'ttlMs', 'probe', 'probeIntervalMs');
    await invoke(api.registryRegister, this.#owner.handle, call, text(service, 'service'), text(address, 'address'),
      headerList(metadata), !healthy, nanoseconds(ttlMs, 'ttlMs'), text(probe, 'probe'),
      nanoseconds(probeIntervalMs, 'probeIntervalMs'));
    retain(this.#owner);
  }

  /** @type {aspen.Registry['deregister']} */
  async deregister(service, address, options) {
    const node = this.#owner.handle;
    await invoke(api.registryDeregister, node, options, text(service, 'service'), text(address, 'address'));
  }

  /** @type {aspen.Registry['lookup']} */
  async lookup(service, options) {
    return this.#lookup(api.registryLookup, text(service, 'service'), options);
  }

  /** @type {aspen.Registry['lookupPrefix']} */
  async lookupPrefix(prefix, options) {
    return this.#lookup(api.registryLookupPrefix, text(prefix, 'prefix'), options);
  }

  /** @type {aspen.Registry['watch']} */
  async watch(service, options) {
    return this.#watch(api.registryWatchOpen, text(service, 'service'), options);
  }

  /** @type {aspen.Registry['watchPrefix']} */
  async watchPrefix(prefix, options) {
    return this.#watch(api.registryWatchPrefix, text(prefix, 'prefix'), options);
  }

  /**
   * @param {typeof api.registryLookup} lookup
   * @param {string} name
   * @param {aspen.LookupOptions} [options]
   */
  async #lookup(lookup, name, options) {
    const { includeUnhealthy = false, local = false, ...call } = knownOptions(options, 'includeUnhealthy', 'local');
    return toEndpoints(await invoke(lookup, this.#owner.handle, call, name, includeUnhealthy, local));
  }

  /**
   * @param {typeof api.registryWatchOpen} open
   * @param {string} name
   * @param {aspen.CallOptions} [options]
   */
  async #watch(open, name, options) {
    const watch = await invoke(open, this.#owner.handle, options, name);
    return new Reader(
      this.#owner,
      async (read) => toEndpoints(await invoke(api.registryWatchNext, watch, read)),
      () => api.registryWatchClose(watch),
      options?.signal);
  }
}

module.exports = { Registry };
