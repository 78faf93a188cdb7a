// Where the replicas and leaders of named stores and event logs are. See placement.d.ts.
'use strict';

const api = require('./api_gen.js');
const { checkOptions, text } = require('./call.js');
const { refuseInDaemon } = require('./daemon_event.js');
const { invoke } = require('./operation.js');

/** @import * as aspen from './index.js' */
/** @import { Owner } from './operation.js' */

/** @type {(handle: Owner['handle'], options?: aspen.PlacementOptions) => Promise<aspen.Placement[]>} */
async function placements(handle, options) {
  const { timeoutMs, signal, kind = 'store' } = checkOptions(options);
  /** @type {api.Placement[]} */
  const all = [];
  for (let before = -1; before < all.length;) {
    before = all.length;
    const after = all.at(-1)?.name ?? '';
    all.push(...await invoke(api.placementList, handle, { timeoutMs, signal }, text(kind, 'kind'), after));
  }
  return all.map((one) => ({ ...one, leader: one.leader || null, pinnedLeader: one.pinnedLeader || null }));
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

module.exports = { moveReplicas, placements };
