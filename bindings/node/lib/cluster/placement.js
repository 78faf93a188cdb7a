// Where the replicas and leaders of named stores and event logs are. See placement.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { checkOptions, text, uint64 } = require('../call.js');
const { refuseInDaemon } = require('../daemons/daemon_event.js');
const { invoke } = require('../base/operation.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

/** @type {(handle: Owner['handle'], options?: aspen.PlacementListOptions) => Promise<aspen.Placement[]>} */
async function placements(handle, options) {
  const { timeoutMs, signal, kind = 'store' } = checkOptions(options);
  /** @type {api.Placement[]} */
  const all = [];
  for (let before = -1; before < all.length;) {
    before = all.length;
    const after = all.at(-1)?.name ?? '';
    all.push(...await invoke(api.placementList, handle, { timeoutMs, signal }, text(kind, 'kind'), after));
  }
  return all.map((one) => ({
    ...one,
    leader: one.leader || null,
    pinnedLeader: one.pinnedLeader || null,
    bytes: Number(one.bytes), // JSON.stringify refuses a bigint
    lag: Number(one.lag),
  }));
}

/** @type {(handle: Owner['handle'], name: string, options?: aspen.MoveOptions) => Promise<void>} */
async function moveReplicas(handle, name, options) {
  refuseInDaemon();
  const { timeoutMs, signal, kind = 'store', to = [], leader = '', unpin = false } = checkOptions(options);
  if (!Array.isArray(to)) throw new TypeError('to must be an array of node ids');
  if (typeof unpin !== 'boolean') throw new TypeError('unpin must be true or false');
  const nodes = to.map((id) => text(id, 'to'));
  await invoke(api.placementMove, handle, { timeoutMs, signal }, text(kind, 'kind'), text(name, 'name'), nodes,
    text(leader, 'leader'), unpin);
}

/** @type {(found: api.Recovery) => aspen.Recovery} */
function toRecovery({ timeNs, ...found }) {
  return { ...found, time: timeNs ? new Date(timeNs / 1e6) : null };
}

/** @type {(handle: Owner['handle'], name: string, options?: aspen.CallOptions) => Promise<aspen.Recovery>} */
async function recoverStore(handle, name, options) {
  refuseInDaemon();
  return toRecovery(await invoke(api.storeRecover, handle, options, text(name, 'name')));
}

/** @type {(handle: Owner['handle'], id: bigint, options?: aspen.CallOptions) => Promise<aspen.Recovery>} */
async function recoverGroup(handle, id, options) {
  refuseInDaemon();
  const number = uint64(id, 'id');
  if (number === undefined) throw new TypeError('id must be a bigint');
  return toRecovery(await invoke(api.groupRecover, handle, options, number));
}

module.exports = { moveReplicas, placements, recoverGroup, recoverStore };
