// Daemons and jobs as the two sides of a link or a monitor.
'use strict';

const { text } = require('../call.js');

/** @import * as aspen from '../index.js' */
/** @import * as named from '../generated/named_gen.js' */
/** @import { NodeHandle } from '../generated/api_gen.js' */

/** The method of a handle that gives its name among the daemons, and its life or 0. */
const PARTY = Symbol.for('aspen.party');

/** @type {(party: any) => [name: string, life: bigint]} */
const partyOf = (party) => party?.[PARTY]?.() ?? [text(party, 'a daemon name'), 0n];

/**
 * @param {typeof named.daemonLink} operation
 * @param {NodeHandle} node
 * @param {object} one
 * @param {aspen.Party} other
 * @param {aspen.CallOptions | undefined} options
 */
async function relate(operation, node, one, other, options) {
  const [[name, life], [otherName, otherLife]] = [partyOf(one), partyOf(other)];
  await operation(node, name, otherName, options, { life, otherLife });
}

module.exports = { PARTY, relate };
