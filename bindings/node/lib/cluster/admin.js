// Forced actions, operators' signatures and the audit log. See types/admin.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { nanoseconds, text } = require('../call.js');
const { refuseInDaemon } = require('../daemons/daemon_event.js');
const { allPages } = require('../jobs/jobs.js');
const { invoke, knownOptions } = require('../base/operation.js');
const { texts } = require('../base/values.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

/** @type {(action: api.ForcedAction) => aspen.ForcedAction} */
const toForced = (action) => ({ ...action, daemonsTotal: Number(action.daemonsTotal) });

/** @implements {aspen.Admin} */
class Admin {
  #owner;

  /** @param {Owner} owner */
  constructor(owner) {
    this.#owner = owner;
  }

  /** @type {aspen.Admin['force']} */
  async force(action, options) {
    refuseInDaemon();
    const { target = '', to = '', durationMs, required = 0, keys = [], lifetimeMs, dryRun, ...call } = knownOptions(
      options, 'target', 'to', 'durationMs', 'required', 'keys', 'lifetimeMs', 'dryRun',
    );
    if (required !== required >>> 0) throw new RangeError('required must be a whole number of signatures');
    return toForced(await invoke(
      api.force, this.#owner.handle, call, text(action, 'action'), text(target, 'target'), text(to, 'to'),
      nanoseconds(durationMs, 'durationMs'), required, texts(keys, 'keys'), nanoseconds(lifetimeMs, 'lifetimeMs'),
      Boolean(dryRun),
    ));
  }

  /** @type {aspen.Admin['submit']} */
  async submit(request, signatures, options) {
    refuseInDaemon();
    const { dryRun, ...call } = knownOptions(options, 'dryRun');
    return toForced(await invoke(
      api.forceSubmit, this.#owner.handle, call, text(request, 'request'), texts(signatures, 'signatures'),
      Boolean(dryRun),
    ));
  }

  /** @type {aspen.Admin['inspect']} */
  async inspect(request, options) {
    return toForced(await invoke(api.forceInspect, this.#owner.handle, options, text(request, 'request')));
  }

  /** @type {aspen.Admin['sign']} */
  async sign(request, secret, options) {
    const handle = this.#owner.handle;
    return (await invoke(api.forceSign, handle, options, text(request, 'request'), text(secret, 'secret'))).signature;
  }

  /** @type {aspen.Admin['generateKey']} */
  async generateKey(options) {
    return invoke(api.operatorKeygen, this.#owner.handle, options);
  }

  /** @type {aspen.Admin['operators']} */
  async operators(options) {
    return invoke(api.operatorList, this.#owner.handle, options);
  }

  /** @type {aspen.Admin['audit']} */
  async audit(options) {
    return invoke(api.auditList, this.#owner.handle, options);
  }

  /** @type {aspen.Admin['objects']} */
  async objects(prefix, options) {
    const start = text(prefix ?? '', 'prefix');
    /** @type {api.ObjectInfo[]} */
    const all = await allPages(
      (last) => invoke(api.objectList, this.#owner.handle, options, start, last?.kind ?? '', last?.name ?? ''));
    return all.map((one) => ({ ...one, storedBytes: Number(one.storedBytes), claims: Number(one.claims) }));
  }

  /** @type {aspen.Admin['removeObject']} */
  async removeObject(kind, name, options) {
    refuseInDaemon();
    return invoke(api.objectRemove, this.#owner.handle, options, text(kind, 'kind'), text(name, 'name'));
  }

  /** @type {aspen.Admin['protect']} */
  async protect(prefix, lock, options) {
    refuseInDaemon();
    return invoke(api.kvProtect, this.#owner.handle, options, text(prefix, 'prefix'), text(lock ?? '', 'lock'));
  }
}

module.exports = { Admin };
