// Which store a handle of the addon is for, and which node a store belongs to.
'use strict';

const { AspenError } = require('../error.js');

/** @import * as aspen from '../index.js' */

/** @type {WeakMap<object, { name: string, node: object }>} `node` keeps the garbage collector from closing that */
const named = new WeakMap();

/** @type {(handle: object, name: string, node: object) => void} */
function nameStore(handle, name, node) {
  named.set(handle, { name, node });
}

/** @type {WeakMap<object, aspen.Node>} */
const nodes = new WeakMap();

/** @type {(store: object, node: aspen.Node) => void} */
function setNodeOf(store, node) {
  nodes.set(store, node);
}

/** @type {(place: aspen.Node | aspen.Store) => aspen.Node} */
const nodeOf = (place) => nodes.get(place) ?? /** @type {aspen.Node} */ (place);

/**
 * The name of a channel that belongs to a store. The default store's names have no mark.
 * @type {(place: aspen.Node | aspen.Store, name: string) => string}
 */
const nameInStore = (place, name) => ('name' in place && place.name ? `${name}@store=${place.name}` : name);

/** @type {(name: string | undefined) => string} */
const storeTitle = (name) => (name ? `the store "${name}"` : 'the default store');

/**
 * Refuses `what`, which came from the store of `its`, in a call on another.
 * @type {(handle: object, what: string, its: object) => void}
 */
function checkStore(handle, what, its) {
  const names = [its, handle].map((one) => named.get(one)?.name);
  if (names[0] === names[1]) return;
  const [from, on] = names.map(storeTitle);
  throw AspenError.local('INVALID_ARGUMENT',
    `${what} belongs to ${from}, but the call is on ${on}; a transaction, fence or dependency stays in one store`);
}

module.exports = { checkStore, nameInStore, nameStore, nodeOf, setNodeOf, storeTitle };
