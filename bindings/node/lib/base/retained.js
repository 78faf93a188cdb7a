// Keeps what serves others, and its node, from the garbage collector. Whatever has a pending operation needs no entry.
'use strict';

const { defaultsOf } = require('./defaults.js');
const { shared } = require('./shared.js');

/** @import { Owner } from './operation.js' */

/** @type {Map<unknown, Set<unknown>>} by the handles of nodes */
const retained = shared('retained', () => new Map());

/**
 * Without `what`, the node stays until it is closed, if its release says so.
 * @type {(owner: Owner, what?: unknown) => void}
 */
function retain(owner, what) {
  const { handle, closed, release } = owner.node ?? owner;
  if (what === undefined && defaultsOf(release).droppedNodes === 'close') return;
  if (!closed) retained.set(handle, (retained.get(handle) ?? new Set()).add(what));
}

/** @type {(owner: Owner, what: unknown) => void} */
function stopRetaining(owner, what) {
  const { handle } = owner.node ?? owner;
  const held = retained.get(handle);
  if (held?.delete(what) && held.size === 0) retained.delete(handle);
}

/** @param {unknown} handle of a node that closes */
function forgetNode(handle) {
  retained.delete(handle);
}

module.exports = { forgetNode, retain, stopRetaining };
