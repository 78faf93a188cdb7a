// Plug-ins. See types/plugin.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { checkSignal, text, timeoutNanoseconds } = require('../call.js');
const { AspenError } = require('../error.js');
const { headerList, invoke, knownOptions } = require('../base/operation.js');
const { decode, encode } = require('../rpc/rpc.js');
const { retain } = require('../base/retained.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

/** @type {(body: api.PluginBody) => api.RpcBody} */
const toBody = ({ data, json }) => ({ data, encoding: json ? api.ENCODING_JSON : api.ENCODING_RAW });

/** @type {(owner: Owner, stream: api.PluginStreamHandle, signal?: AbortSignal) => AsyncGenerator<unknown, void>} */
async function* readParts(owner, stream, signal) {
  try {
    for (;;) {
      const parts = await invoke(api.pluginStreamNext, stream, { signal });
      // A reply that was cut short must not look complete.
      if (owner.closed) throw AspenError.local('SHUTDOWN', 'the node is closed');
      checkSignal(signal);
      if (parts.length === 0) return;
      for (const part of parts) {
        checkSignal(signal);
        yield decode(toBody(part));
      }
    }
  } catch (error) {
    // The plug-in has accepted the call, so only it can say that the call had no effect.
    if (error instanceof AspenError && error.code !== 'BAD_REQUEST') error.applied = 'maybe';
    throw error;
  } finally {
    api.pluginStreamClose(stream);
  }
}

/** @implements {aspen.Plugins} */
class Plugins {
  #owner;

  /** @param {Owner} owner */
  constructor(owner) {
    this.#owner = owner;
  }

  /** @type {aspen.Plugins['load']} */
  async load(name, options) {
    const given = knownOptions(options, 'settings', 'version', 'path', 'alias');
    const { settings, version = '', path = '', alias = '', timeoutMs, signal } = given;
    retain(this.#owner);
    return invoke(api.pluginLoad, this.#owner.handle, { timeoutMs, signal }, text(name, 'name'), headerList(settings),
      text(version, 'version'), text(path, 'path'), text(alias, 'alias'));
  }

  /** @type {aspen.Plugins['unload']} */
  async unload(name, options) {
    return invoke(api.pluginUnload, this.#owner.handle, options, text(name, 'name'));
  }

  /** @type {aspen.Plugins['call']} */
  async call(target, request, options) {
    const { load = false, ...common } = knownOptions(options, 'load');
    const [data, encoding] = encode(request);
    return decode(toBody(await invoke(api.pluginCall, this.#owner.handle, common, text(target, 'target'), data,
      encoding === api.ENCODING_JSON, Boolean(load), 0)));
  }

  /** @type {aspen.Plugins['callStream']} */
  callStream(target, request, options) {
    const { load = false, ...common } = knownOptions(options, 'load');
    const [data, encoding] = encode(request);
    const copy = Buffer.from(data);  // the call starts only at the first read
    const [owner, name] = [this.#owner, text(target, 'target')];
    const durationNs = timeoutNanoseconds(owner.handle, common.timeoutMs);
    return (async function* () {
      const stream = await invoke(api.pluginCallStream, owner.handle, common, name, copy,
        encoding === api.ENCODING_JSON, Boolean(load), durationNs);
      yield* readParts(owner, stream, common.signal);
    })();
  }
}

module.exports = { Plugins };
