// Registering and calling actors. See types/actor.d.ts.
'use strict';

const { ActorHost, declare, encodeArguments, inActor } = require('./actor_host.js');
const api = require('./api_gen.js');
const { text } = require('./call.js');
const { sending } = require('./interceptors.js');
const { headerList, invoke, kindVersion, knownOptions } = require('./operation.js');
const { replyReader } = require('./payload.js');

/** @import * as aspen from './index.js' */

/** @type {(info: api.ActorInfo) => aspen.ActorInfo} */
const toInfo = (info) => ({
  ...info, host: info.host || null, stateBytes: Number(info.stateBytes), outputsPending: Number(info.outputsPending),
});

/**
 * An object that has every method but `then`, so that it can be the result of an async function.
 * @type {(make: (method: string) => (...args: unknown[]) => unknown) => any}
 */
const methodProxy = (make) => new Proxy(Object.freeze({}), {
  get: (_, method) => (typeof method === 'string' && method !== 'then' && method !== 'toJSON' ? make(method) : undefined),
});

/** @implements {aspen.Actors} */
class Actors {
  #owner;

  /** @param {import('./operation.js').Owner} owner */
  constructor(owner) {
    this.#owner = owner;
  }

  /** @type {aspen.Actors['register']} */
  async register(kind, Class, options) {
    const { version: given, ...call } = knownOptions(options, 'version');
    if (typeof Class !== 'function' || !Class.prototype) throw new TypeError('an actor kind needs a class');
    const version = kindVersion(given);
    const declared = declare(Class, version);
    const handle = await invoke(api.actorRegister, this.#owner.handle, call, text(kind, 'kind'), version, true);
    this.#owner.hostsDaemons = true;
    return new ActorHost(this.#owner, handle, kind, declared);
  }

  /** @type {aspen.Actors['get']} */
  get(kind, id, options) {
    text(kind, 'kind');
    text(id, 'id');
    return methodProxy((method) => (...args) => this.call(kind, id, method, args, options));
  }

  /** @type {aspen.Actors['call']} */
  async call(kind, id, method, args, options) {
    const name = `${text(kind, 'kind')}.${text(method, 'method')}`;
    const params = encodeArguments(args);
    const running = inActor.getStore();
    const caller = running?.owner === this.#owner ? running.work : 0n;
    return sending(this.#owner, { kind: 'actor_call', name }, options, async (final) => {
      const { headers, returns, ...call } = knownOptions(final, 'headers', 'returns');
      const read = replyReader(returns);
      const reply = await invoke(
        api.actorCall, this.#owner.handle, call, kind, text(id, 'id'), method, params, caller, headerList(headers));
      return /** @type {any} */ (read(reply.length > 0 ? reply : Buffer.from('null'), true));
    });
  }

  /** @type {aspen.Actors['info']} */
  async info(kind, id, options) {
    return toInfo(await invoke(api.actorGet, this.#owner.handle, options, text(kind, 'kind'), text(id, 'id')));
  }

  /** @type {aspen.Actors['delete']} */
  async delete(kind, id, options) {
    await invoke(api.actorDelete, this.#owner.handle, options, text(kind, 'kind'), text(id, 'id'));
  }

  /**
   * @param {aspen.CallOptions & { kind?: string }} [options]
   * @returns {AsyncGenerator<aspen.ActorInfo, void>}
   */
  async *list(options) {
    const { kind = '', ...call } = knownOptions(options, 'kind');
    for (let after = ''; ;) {
      const page = await invoke(api.actorList, this.#owner.handle, call, after, text(kind, 'kind'));
      if (page.length === 0) return;
      yield* page.map(toInfo);
      after = page[page.length - 1].name;
    }
  }
}

module.exports = { Actors, methodProxy };
