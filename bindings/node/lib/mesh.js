// The peers of a node. See types/mesh.d.ts.
'use strict';

const api = require('./api_gen.js');
const { invoke, knownOptions, tagList } = require('./operation.js');
const { natStatus, ping } = require('./paths.js');
const { Reader } = require('./reader.js');

/** @import * as aspen from './index.js' */

/** @type {Record<number, aspen.PeerState>} */
const STATES = {
  [api.PEER_STATE_ALIVE]: 'alive',
  [api.PEER_STATE_SUSPECT]: 'suspect',
  [api.PEER_STATE_FAILED]: 'failed',
  [api.PEER_STATE_LEFT]: 'left',
};

/** @type {(peers: api.Peer[]) => aspen.Peer[]} */
const withStateNames = (peers) => peers.map((peer) => ({ ...peer, state: STATES[peer.state] }));

/** @param {unknown} capabilities */
function capabilityJson(capabilities) {
  if (Object.prototype.toString.call(capabilities) !== '[object Object]') {
    throw new TypeError('capabilities must be a plain object');
  }
  // JSON would turn these into null, which removes a capability, or into an empty object.
  return JSON.stringify(capabilities, (name, value) => {
    if ((typeof value === 'number' && !Number.isFinite(value)) || value instanceof Set || value instanceof Map) {
      throw new TypeError(`capability ${JSON.stringify(name)} must be a boolean, a finite number, a string or an array`);
    }
    return value;
  });
}

/** @implements {aspen.Mesh} */
class Mesh {
  #owner;

  /** @param {import('./operation.js').Owner} owner */
  constructor(owner) {
    this.#owner = owner;
  }

  /** @type {aspen.Mesh['peers']} */
  async peers(options) {
    return withStateNames(await invoke(api.meshPeers, this.#owner.handle, options));
  }

  /** @type {aspen.Mesh['find']} */
  async find(options) {
    const { tags, ...call } = knownOptions(options, 'tags');
    return withStateNames(await invoke(api.meshFind, this.#owner.handle, call, tagList(tags)));
  }

  /** @type {aspen.Mesh['watch']} */
  async watch(options) {
    const watch = await invoke(api.meshWatchOpen, this.#owner.handle, options);
    return new Reader(
      this.#owner,
      async (read) => withStateNames(await invoke(api.meshWatchNext, watch, read)),
      () => api.meshWatchClose(watch),
      options?.signal);
  }

  /** @type {aspen.Mesh['ping']} */
  ping(node, options) {
    return ping(this.#owner, node, options);
  }

  /** @type {aspen.Mesh['nat']} */
  nat(options) {
    return natStatus(this.#owner, options);
  }
}

module.exports = { Mesh, capabilityJson };
