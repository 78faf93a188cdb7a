// Scopes, which own jobs, daemons and groups. See types/scope.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const named = require('../generated/named_gen.js');
const { nanoseconds, text } = require('../call.js');
const { DaemonHandle, spawnArguments } = require('../daemons/daemon.js');
const { DaemonGroup, childLists, lifeOf, nameOf } = require('../daemons/supervision.js');
const { sending } = require('../monitoring/interceptors.js');
const { encodeValue } = require('./job_attempt.js');
const { Jobs, internalOptions } = require('./jobs.js');
const { invoke, knownOptions } = require('../base/operation.js');
const { retain, stopRetaining } = require('../base/retained.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

/** @type {(name: string | undefined, deadlineMs: number | undefined) => [string, number]} */
const nameAndDeadline = (name, deadlineMs) => [text(name ?? '', 'name'), nanoseconds(deadlineMs, 'deadlineMs')];

/** @implements {aspen.Scope} */
class Scope {
  #owner;
  #handle;
  #outer;
  /** @type {Set<Scope>} */
  #inner = new Set();
  /** @type {Promise<void> | undefined} */
  #closing;

  /**
   * @param {Owner} owner
   * @param {api.ScopeHandle} handle
   * @param {Scope} [outer]
   */
  constructor(owner, handle, outer) {
    this.#owner = owner;
    this.#handle = handle;
    this.#outer = outer;
    if (outer) outer.#inner.add(this);
    retain(owner, this);
  }

  /** @type {aspen.Scope['scope']} */
  async scope(options) {
    const { name, deadlineMs, ...call } = knownOptions(options, 'name', 'deadlineMs');
    const handle = await invoke(api.scopeOpenInner, this.#handle, call, 0, ...nameAndDeadline(name, deadlineMs));
    return new Scope(this.#owner, handle, this);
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

  /** @type {aspen.Scope['supervise']} */
  async supervise(name, children, options) {
    const { names, kinds, ...lists } = childLists(children);
    const { life } = await named.scopeSupervise(this.#handle, name, names, kinds, options, lists);
    return new DaemonGroup(this.#owner, { name, kind: 'supervisor', life });
  }

  /** @type {aspen.Scope['replicaGroup']} */
  async replicaGroup(kind, name, size, options) {
    const { life } = await named.scopeReplicaGroup(this.#handle, kind, name, size, options);
    return new DaemonGroup(this.#owner, { name, kind: 'replica', life });
  }

  /** @type {aspen.Scope['forkGroup']} */
  async forkGroup(parent, name, size, options) {
    const parentLife = lifeOf(parent);
    const { life } = await named.scopeForkGroup(this.#handle, nameOf(parent), name, size, options, { parentLife });
    return new DaemonGroup(this.#owner, { name, kind: 'fork', life });
  }

  /** @type {aspen.Scope['standbyGroup']} */
  async standbyGroup(kind, name, size, options) {
    const { life } = await named.scopeStandbyGroup(this.#handle, kind, name, size, options);
    return new DaemonGroup(this.#owner, { name, kind: 'standby', life });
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
      this.#release();
    }
  }

  #release() {
    api.scopeClose(this.#handle);
    stopRetaining(this.#owner, this);
    if (this.#outer) this.#outer.#inner.delete(this);
    for (const inner of this.#inner) {
      inner.#closing ??= Promise.resolve();
      inner.#release();
    }
  }

  [Symbol.asyncDispose]() {
    return this.close();
  }
}

/** @type {(owner: Owner, options?: aspen.ScopeOptions) => Promise<aspen.Scope>} */
async function openScope(owner, options) {
  const { leaseMs, name, deadlineMs, ...call } = knownOptions(options, 'leaseMs', 'name', 'deadlineMs');
  const lease = nanoseconds(leaseMs, 'leaseMs');
  const handle = await invoke(api.scopeOpen, owner.handle, call, lease, ...nameAndDeadline(name, deadlineMs));
  return new Scope(owner, handle);
}

module.exports = { openScope };
