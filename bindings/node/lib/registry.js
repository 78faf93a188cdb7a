// The service registry. See types/registry.d.ts.
'use strict';

const api = require('./api_gen.js');
const { nanoseconds, text } = require('./call.js');
const { headerList, invoke, knownOptions } = require('./operation.js');
const { Reader } = require('./reader.js');

/** @import * as aspen from './index.js' */

/** @implements {aspen.Registry} */
class Registry {
  #owner;

  /** @param {import('./operation.js').Owner} owner */
  constructor(owner) {
    this.#owner = owner;
  }

  /** @type {aspen.Registry['register']} */
  async register(service, address, options) {
    const { metadata, healthy = true, ttlMs, ...call } = knownOptions(options, 'metadata', 'healthy', 'ttlMs');
    await invoke(api.registryRegister, this.#owner.handle, call, text(service, 'service'), text(address, 'address'),
      headerList(metadata), !healthy, nanoseconds(ttlMs, 'ttlMs'));
  }

  /** @type {aspen.Registry['deregister']} */
  async deregister(service, address, options) {
    const node = this.#owner.handle;
    await invoke(api.registryDeregister, node, options, text(service, 'service'), text(address, 'address'));
  }

  /** @type {aspen.Registry['lookup']} */
  async lookup(service, options) {
    const { includeUnhealthy = false, local = false, ...call } = knownOptions(options, 'includeUnhealthy', 'local');
    return invoke(api.registryLookup, this.#owner.handle, call, text(service, 'service'), includeUnhealthy, local);
  }

  /** @type {aspen.Registry['watch']} */
  async watch(service, options) {
    const watch = await invoke(api.registryWatchOpen, this.#owner.handle, options, text(service, 'service'));
    return new Reader(
      this.#owner,
      (read) => invoke(api.registryWatchNext, watch, read),
      () => api.registryWatchClose(watch),
      options?.signal);
  }
}

module.exports = { Registry };
