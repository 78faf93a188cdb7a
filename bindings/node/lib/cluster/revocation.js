// Revoking tickets and nodes. See types/revocation.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { text } = require('../call.js');
const { refuseInDaemon } = require('../daemons/daemon_event.js');
const { invoke, knownOptions } = require('../base/operation.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

/** @type {(owner: Owner, target: string, options?: aspen.CallOptions & { keepWork?: boolean }) => Promise<aspen.Revocation>} */
const revoke = (owner, target, options) => {
  refuseInDaemon();
  const { keepWork, ...call } = knownOptions(options, 'keepWork');
  return invoke(api.revoke, owner.handle, call, text(target, 'target'), Boolean(keepWork));
};

/** @type {(owner: Owner, nodeId: string, options?: aspen.CallOptions) => Promise<aspen.RevokedMember>} */
const revokeMember = (owner, nodeId, options) => {
  refuseInDaemon();
  return invoke(api.revokeMember, owner.handle, options, text(nodeId, 'nodeId'));
};

/** @type {(owner: Owner, options?: aspen.CallOptions) => Promise<aspen.Revocation[]>} */
const list = (owner, options) => invoke(api.revocations, owner.handle, options);

/** @type {(owner: Owner, target: string, options?: aspen.CallOptions) => Promise<aspen.Belonging[]>} */
const belongings = (owner, target, options) => invoke(api.belongings, owner.handle, options, text(target, 'target'));

/** @type {(owner: Owner, options?: aspen.CallOptions) => Promise<void>} */
const wait = (owner, options) => invoke(api.waitRevoked, owner.handle, options);

module.exports = { belongings, list, revoke, revokeMember, wait };
