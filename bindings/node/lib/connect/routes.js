// Which servers a transport's calls go to. The adapters of all languages agree on it (docs/guides/grpc.md).
'use strict';

const { Code, ConnectError } = require('@connectrpc/connect');

/** @import { DescMethod } from '@bufbuild/protobuf' */
/** @import * as aspen from '../index.js' */
/** @import { TransportOptions } from './index.js' */

const READY_METHOD = 'grpc-ready';  // replies with the server's node id
const IF_SERVING = 'aspen-if-serving';
const ATTEMPTS_MAX = 100;

/** Such a service describes the program that serves it. */
const isStandard = (/** @type {string} */ service) => /^grpc\.(health|reflection|channelz)\./.test(service);

/** The name of a standard service's method in each of the server's own services. */
const aliasOf = (/** @type {string} */ service, /** @type {string} */ method) => `${service}.${method}`.replaceAll('.', '-');

/**
 * A server that is not serving declines a call with these options.
 * @type {(options: aspen.RpcOptions) => aspen.RpcOptions}
 */
const onlyIfServing = (options) => ({
  ...(options.failFast ? {} : { attemptsMax: ATTEMPTS_MAX }), ...options, headers: { ...options.headers, [IF_SERVING]: '' },
});

class Routes {
  #node;
  #options;
  /** @type {Set<string>} */
  #called = new Set();

  /**
   * @param {aspen.Node} node
   * @param {Partial<TransportOptions>} options
   */
  constructor(node, options) {
    const { target } = options;
    if (target !== undefined && !/^\w+(\.\w+)*$/.test(target)) {
      throw new TypeError(`target is ${JSON.stringify(target)}; name a service, as in "shop.Stock"`);
    }
    this.#node = node;
    this.#options = options;
  }

  /**
   * Returns aspen's target for a call, its options, and for a streamed request perhaps a server that is serving.
   * @param {DescMethod} method
   * @param {() => aspen.RpcOptions} optionsNow
   * @returns {Promise<[string, aspen.RpcOptions, string?]>}
   */
  async resolve({ parent: { typeName: service }, name, methodKind }, optionsNow) {
    const { target } = this.#options;
    const own = `${service}.${name}`;
    if (isStandard(service)) {
      if (target !== undefined) return [`${target}.${aliasOf(service, name)}`, optionsNow()];
      await this.#requireOneProgram(service);
    } else if (target === undefined) {
      this.#called.add(service);
    } else if (methodKind === 'unary' || methodKind === 'server_streaming') {
      // A declined stream is not repeated.
      if (methodKind !== 'unary' && this.#options.waitForReady) await this.#findServing(service, optionsNow);
      return [own, onlyIfServing(optionsNow())];
    } else {  // a streamed request cannot be declined
      const provider = await this.#findServing(service, optionsNow);
      if (provider !== undefined) return [own, optionsNow(), provider];
    }
    return [own, optionsNow()];
  }

  /** @type {(service: string, optionsNow: () => aspen.RpcOptions) => Promise<string | undefined>} */
  async #findServing(service, optionsNow) {
    for (;;) {
      const asking = onlyIfServing({ ...optionsNow(), headers: undefined, metadata: undefined });
      try {
        return String(await this.#node.call(`${service}.${READY_METHOD}`, new Uint8Array(), asking));
      } catch (error) {
        const { code } = /** @type {aspen.AspenError} */ (error);
        if (code === 'NOT_FOUND') return undefined;  // a server of an earlier release
        if (code !== 'CONNECTION_LOST') throw error;  // the question has no effect, and the next one avoids that server
      }
    }
  }

  /** @param {string} standard */
  async #requireOneProgram(standard) {
    const { provider, tags, where } = this.#options;
    if (provider || tags?.length || where) return;
    const services = await this.#node.services();
    const programs = (services.find(({ name }) => name === standard)?.providers ?? []).map((node) => services
      .filter(({ name, providers }) => !isStandard(name) && providers.includes(node)).map(({ name }) => name));
    const isOther = (/** @type {string[]} */ served) => String(served) !== String(programs[0])
      || (this.#called.size > 0 && !served.some((name) => this.#called.has(name)));
    if (!programs.some(isOther)) return;
    const remedy = "give the transport a service's name as its target";
    throw new ConnectError(`another program could answer ${standard}; ${remedy}`, Code.FailedPrecondition);
  }
}

module.exports = { IF_SERVING, READY_METHOD, Routes, aliasOf, isStandard };
