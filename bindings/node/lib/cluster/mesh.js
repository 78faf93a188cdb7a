// The peers of a node. See types/mesh.d.ts.
'use strict';

const { isMap, isSet } = require('node:util/types');
const api = require('../generated/api_gen.js');
const { text } = require('../call.js');
const { callOptions, whole } = require('../messaging/channel.js');
const { invoke, knownOptions, tagList } = require('../base/operation.js');
const { natStatus, ping } = require('./paths.js');
const { Reader } = require('../base/reader.js');
const { retain } = require('../base/retained.js');

/** @import * as aspen from '../index.js' */

/** @type {Record<number, aspen.PeerState>} */
const STATES = {
  [api.PEER_STATE_ALIVE]: 'alive',
  [api.PEER_STATE_SUSPECT]: 'suspect',
  [api.PEER_STATE_FAILED]: 'failed',
  [api.PEER_STATE_LEFT]: 'left',
};

/** @type {(peers: api.Peer[]) => aspen.Peer[]} */
const toPeers = (peers) => peers.map(({ roundTripNs, ...peer }) => ({
  ...peer,
  state: STATES[peer.state],
  capabilities: JSON.parse(peer.capabilities),
  roundTripMs: roundTripNs / 1e6 || null,
}));

/**
 * @param {aspen.FindOptions} [options]
 * @returns {[aspen.CallOptions, string[], string, string, string, boolean, number, boolean]}
 */
function query(options) {
  const given = knownOptions(options, 'tags', 'where', 'tenant', 'region', 'ranked', 'limit', 'cached');
  return [
    callOptions(given), tagList(given.tags), text(given.where ?? '', 'where'), text(given.tenant ?? '', 'tenant'),
    text(given.region ?? '', 'region'), given.ranked === true, whole('limit', given.limit), given.cached === true,
  ];
}

/** @param {unknown} capabilities */
function capabilityJson(capabilities) {
  if (Object.prototype.toString.call(capabilities) !== '[object Object]') {
    throw new TypeError('capabilities must be a plain object');
  }
  // JSON would turn these into null, which removes a capability, or into an empty object.
  return JSON.stringify(capabilities, (name, value) => {
    if ((typeof value === 'number' && !Number.isFinite(value)) || isSet(value) || isMap(value)) {
      throw new TypeError(`capability ${JSON.stringify(name)} must be a boolean, a finite number, a string or an array`);
    }
    return value;
  });
}

/** @implements {aspen.Mesh} */
class Mesh {
  #owner;

  /** @param {import('../base/operation.js').Owner} owner */
  constructor(owner) {
    this.#owner = owner;
  }

  /** @type {aspen.Mesh['peers']} */
  async peers(options) {
    return toPeers(await invoke(api.meshPeers, this.#owner.handle, options));
  }

  /** @type {aspen.Mesh['find']} */
  async find(options) {
    return toPeers(await invoke(api.meshFind, this.#owner.handle, ...query(options)));
  }

  /** @type {aspen.Mesh['best']} */
  async best(options) {
    query(options);  // spreading would hide options of the wrong type
    return (await this.find({ ...options, ranked: true, limit: 1 }))[0] ?? null;
  }

  /** @type {aspen.Mesh['explain']} */
  async explain(options) {
    return invoke(api.meshExplain, this.#owner.handle, ...query(options));
  }

  /** @type {aspen.Mesh['setCapabilities']} */
  async setCapabilities(changes, options) {
    await invoke(api.meshSetCapabilities, this.#owner.handle, options, capabilityJson(changes));
    retain(this.#owner);
  }

  /** @type {aspen.Mesh['setSubnetRules']} */
  async setSubnetRules(rules, options) {
    if (!Array.isArray(rules)) throw new TypeError('rules must be an array of strings');
    await invoke(api.subnetSetRules, this.#owner.handle, options, Array.from(rules, (rule) => text(rule, 'a rule')));
  }

  /** @type {aspen.Mesh['subnetRules']} */
  async subnetRules(options) {
    return (await invoke(api.subnetGetRules, this.#owner.handle, options)).rules;
  }

  /** @type {aspen.Mesh['subnets']} */
  async subnets(options) {
    const nodes = await invoke(api.subnetNodes, this.#owner.handle, options);
    return new Map(nodes.map(({ node, subnet }) => [node, subnet]));
  }

  /** @type {aspen.Mesh['watch']} */
  async watch(options) {
    const watch = await invoke(api.meshWatchOpen, this.#owner.handle, options);
    return new Reader(
      this.#owner,
      async (read) => toPeers(await invoke(api.meshWatchNext, watch, read)),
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

/**
 * @param {import('../base/operation.js').Owner} owner
 * @param {aspen.CallOptions} [options]
 */
async function watchConnection(owner, options) {
  const watch = await invoke(api.connectionWatchOpen, owner.handle, options);
  const close = () => api.connectionWatchClose(watch);
  return new Reader(owner, (read) => invoke(api.connectionWatchNext, watch, read), close, options?.signal);
}

module.exports = { Mesh, capabilityJson, watchConnection };
