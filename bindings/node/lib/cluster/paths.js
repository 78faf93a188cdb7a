// Pings and the NAT status of a node. See types/paths.d.ts.
'use strict';

const api = require('../generated/api_gen.js');
const { invoke } = require('../base/operation.js');

/** @import * as aspen from '../index.js' */
/** @import { Owner } from '../base/operation.js' */

/** @type {Record<number, aspen.PathKind>} */
const PATHS = {
  [api.PATH_KIND_DIRECT]: 'direct',
  [api.PATH_KIND_RELAYED]: 'relayed',
  [api.PATH_KIND_LOCAL]: 'local',
  [api.PATH_KIND_TCP]: 'tcp',
};

/** @type {Record<number, aspen.NatClass>} */
const CLASSES = {
  [api.NAT_CLASS_UNKNOWN]: 'unknown',
  [api.NAT_CLASS_OPEN]: 'open',
  [api.NAT_CLASS_CONE]: 'cone',
  [api.NAT_CLASS_SYMMETRIC]: 'symmetric',
};

/** @type {(owner: Owner, peer: string, options?: aspen.CallOptions) => Promise<aspen.Ping>} */
async function ping(owner, peer, options) {
  if (typeof peer !== 'string') throw new TypeError('the node id must be a string');
  const { node, roundTripNs, path, address, relays } = await invoke(api.meshPing, owner.handle, options, peer);
  return { node, roundTripMs: roundTripNs / 1e6, path: PATHS[path], address: address || undefined, relays };
}

/** @type {(owner: Owner, options?: aspen.CallOptions) => Promise<aspen.NatStatus>} */
async function natStatus(owner, options) {
  const status = await invoke(api.meshNat, owner.handle, options);
  return {
    ...status,
    nat: CLASSES[status.nat],
    mappedAddress: status.mappedAddress || undefined,
    relayedConnections: Number(status.relayedConnections),
    fallbacks: Number(status.fallbacks),
    punchAttempts: Number(status.punchAttempts),
    punchSuccesses: Number(status.punchSuccesses),
    forwardedBytes: Number(status.forwardedBytes),
    droppedPackets: Number(status.droppedPackets),
  };
}

module.exports = { natStatus, ping };
