// Scopes, which own jobs and daemons. See types/scope.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const named = require('../generated/named_gen.js');
const { nanoseconds } = require('../call.js');
const { DaemonHandle, spawnArguments } = require('../daemons/daemon.js');
const { sending } = require('../monitoring/interceptors.js');
const { encodeValue } = require('./job_attempt.js');
const { Jobs, internalOptions } = require('./jobs.js');
const { invoke, knownOptions } = require('../base/operation.js');
const { retain, stopRetaining } = require('../base/retained.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

/** @implements {aspen.Scope} */
class Scope {
  #owner;
  #handle;
  /** @type {Promise<void> | undefined} */
  #closing;

  /**
   * @param {Owner} owner
   * @param {api.ScopeHandle} handle
   */
  constructor(owner, handle) {
    this.#owner = owner;
    this.#handle = handle;
    retain(owner, this);
  }

  /** @type {aspen.Scope['submit']} */
  async submit(kind, payload, options) {
    return sending(this.#owner, { kind: 'job_submit', name: kind }, options, async (final, optional) => {
      const internal = internalOptions(final, optional);
      const { id } = await named.scopeSubmit(this.#handle, kind, ...encodeValue(payload), final, internal);
      return new Jobs(this.#owner).get(id);
    });
  }

  /** @type {aspen.Scope['spawn']} */
  async spawn(kind, name, options) {
    const given = spawnArguments(kind, name, options);
    await invoke(api.scopeSpawn, this.#handle, ...given);
    const { life } = await invoke(api.daemonGet, this.#owner.handle, given[0], name, 0n);
    return new DaemonHandle(this.#owner, name, life);
  }

  /** @type {aspen.Scope['close']} */
  close(options) {
    this.#closing ??= this.#finish(options);
    return this.#closing;
  }

  /** @param {aspen.CallOptions | undefined} options */
  async #finish(options) {
    try {
      if (!this.#owner.closed) await invoke(api.scopeFinish, this.#handle, options);
    } finally {
      api.scopeClose(this.#handle);
      stopRetaining(this.#owner, this);
    }
  }

  [Symbol.asyncDispose]() {
    return this.close();
  }
}

/** @type {(owner: Owner, options?: aspen.ScopeOptions) => Promise<aspen.Scope>} */
async function openScope(owner, options) {
  const { leaseMs, ...call } = knownOptions(options, 'leaseMs');
  return new Scope(owner, await invoke(api.scopeOpen, owner.handle, call, nanoseconds(leaseMs, 'leaseMs'), '', 0));
}

module.exports = { openScope };
