// Locks, semaphores, elections and barriers. See types/lock.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { bytes, nanoseconds, text } = require('../call.js');
const { AspenError } = require('../error.js');
const { positive } = require('./number.js');
const { invoke, knownOptions } = require('../base/operation.js');
const { detached, keepOrigin } = require('../base/origin.js');
const { Reader } = require('../base/reader.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

/** @type {WeakMap<Owner, Set<Held>>} the garbage collector must not release a lock */
const retained = new WeakMap();

/** @implements {aspen.Held} */
class Held {
  #owner;
  #handle;
  #loss = new AbortController();

  /**
   * @param {Owner} owner
   * @param {api.HeldHandle} handle
   * @param {aspen.Fence} fence
   */
  constructor(owner, handle, { name, token }) {
    this.#owner = owner;
    this.#handle = handle;
    this.name = name;
    this.token = token;
    retained.set(owner, (retained.get(owner) ?? new Set()).add(this));
    void detached(() => invoke(api.heldWaitLost, handle, undefined).then(({ lost }) => {
      if (lost) this.#loss.abort(AspenError.local('FENCED', `the lease for ${JSON.stringify(name)} was lost`));
    }, (error) => this.#loss.abort(error)));
  }

  get signal() {
    return this.#loss.signal;
  }

  get lost() {
    return this.signal.aborted;
  }

  /** @type {aspen.Held['release']} */
  async release(options) {
    await invoke(api.heldRelease, this.#handle, options).finally(() => this.close());
  }

  close() {
    api.heldClose(this.#handle);
    retained.get(this.#owner)?.delete(this);
  }

  [Symbol.dispose]() {
    this.close();
  }

  async [Symbol.asyncDispose]() {
    await this.release().catch(() => {});
  }
}

/** @implements {aspen.Leadership} */
class Leadership extends Held {
  /** @type {aspen.Leadership['resign']} */
  resign(options) {
    return this.release(options);
  }
}

/**
 * @template T
 * @param {new (owner: Owner, handle: api.HeldHandle, fence: aspen.Fence) => T} Kind
 * @param {Owner} owner
 * @param {Promise<api.HeldHandle>} acquiring
 */
async function hold(Kind, owner, acquiring) {
  keepOrigin();
  const handle = await acquiring;
  try {
    return new Kind(owner, handle, await invoke(api.heldInfo, handle, undefined));
  } catch (error) {
    api.heldClose(handle);
    throw error;
  }
}

/** @type {(error: aspen.AspenError) => null} */
function nullIfInUse(error) {
  if (error.code !== 'IN_USE') throw error;
  return null;
}

/** @type {(owner: Owner, name: string | readonly string[], options?: aspen.LockOptions, noWait?: boolean) => Promise<Held>} */
async function lock(owner, name, options, noWait = false) {
  const { ttlMs, shared = false, ...call } = knownOptions(options, 'ttlMs', 'shared');
  const names = [name].flat().map((one) => text(one, 'a lock name'));
  const ttlNs = nanoseconds(ttlMs, 'ttlMs');
  return hold(Held, owner, invoke(api.lockAcquire, owner.handle, call, names, ttlNs, noWait, shared));
}

/** @type {(owner: Owner, name: string | readonly string[], options?: aspen.LockOptions) => Promise<Held | null>} */
const tryLock = (owner, name, options) => lock(owner, name, options, true).catch(nullIfInUse);

/** @type {(owner: Owner, name: string, permits: number, options?: aspen.HoldOptions) => aspen.Semaphore} */
function semaphore(owner, name, permits, defaults) {
  text(name, 'name');
  positive(permits, 'permits');
  /** @type {(options: aspen.PermitOptions | undefined, noWait: boolean) => Promise<Held>} */
  const acquire = async (options, noWait) => {
    const { count = 1, ttlMs, ...call } = { ...knownOptions(defaults, 'ttlMs'), ...knownOptions(options, 'count', 'ttlMs') };
    return hold(Held, owner, invoke(
      api.semaphoreAcquire, owner.handle, call, name, permits, positive(count, 'count'), nanoseconds(ttlMs, 'ttlMs'), noWait));
  };
  return {
    name,
    acquire: (options) => acquire(options, false),
    tryAcquire: (options) => acquire(options, true).catch(nullIfInUse),
  };
}

/** @type {(owner: Owner, name: string, options?: aspen.HoldOptions) => aspen.Election} */
function election(owner, name, defaults) {
  return {
    name: text(name, 'name'),
    async campaign(value = '', options = undefined) {
      const { ttlMs, ...call } = { ...knownOptions(defaults, 'ttlMs'), ...knownOptions(options, 'ttlMs') };
      return hold(Leadership, owner, invoke(
        api.electionCampaign, owner.handle, call, name, bytes(value, 'value'), nanoseconds(ttlMs, 'ttlMs'), false));
    },
    async leader(options) {
      const leader = await invoke(api.electionLeader, owner.handle, options, name);
      return leader.token === 0n ? null : leader;
    },
    async observe(options) {
      const watch = await invoke(api.electionObserve, owner.handle, options, name);
      return new Reader(
        owner, (read) => invoke(api.leaderWatchNext, watch, read), () => api.leaderWatchClose(watch), options?.signal);
    },
  };
}

/** @type {(owner: Owner, name: string, parties: number, options?: aspen.HoldOptions) => Promise<aspen.Barrier>} */
async function barrier(owner, name, parties, options) {
  const { ttlMs, ...call } = knownOptions(options, 'ttlMs');
  const handle = await invoke(
    api.barrierJoin, owner.handle, call, text(name, 'name'), positive(parties, 'parties'), nanoseconds(ttlMs, 'ttlMs'));
  const party = { owner, handle };  // keeps the node open
  const close = () => api.barrierClose(party.handle);
  return {
    wait: async (waiting) => Number((await invoke(api.barrierWait, party.handle, waiting)).number),
    close,
    [Symbol.dispose]: close,
  };
}

/** @type {(owner: Owner, options?: aspen.CallOptions & { prefix?: string }) => Promise<aspen.LockClaim[]>} */
async function listClaims(owner, options) {
  const { prefix = '', ...call } = knownOptions(options, 'prefix');
  /** @type {api.LockClaim[]} */
  const all = [];
  for (let before = -1; before < all.length;) {
    before = all.length;
    all.push(...await invoke(api.lockList, owner.handle, call, text(prefix, 'prefix'), all.at(-1)?.name ?? ''));
  }
  return all.map(({ sinceMs, ...claim }) => ({
    ...claim,
    since: sinceMs ? new Date(Number(sinceMs)) : null,
    holders: Number(claim.holders),
    waiters: Number(claim.waiters),
  }));
}

module.exports = { barrier, election, listClaims, lock, semaphore, tryLock };
