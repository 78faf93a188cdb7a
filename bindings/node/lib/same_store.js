// Which store a handle of the addon is for.
'use strict';

const { AspenError } = require('./error.js');

/** @type {WeakMap<object, { name: string, node: object }>} `node` keeps the garbage collector from closing that */
const named = new WeakMap();

/** @type {(handle: object, name: string, node: object) => void} */
function nameStore(handle, name, node) {
  named.set(handle, { name, node });
}

/**
 * Refuses `what`, which came from the store of `its`, in a call on another.
 * @type {(handle: object, what: string, its: object) => void}
 */
function checkStore(handle, what, its) {
  const names = [its, handle].map((one) => named.get(one)?.name);
  if (names[0] === names[1]) return;
  const [from, on] = names.map((name) => (name === undefined ? 'the default store' : `the store "${name}"`));
  throw AspenError.local('INVALID_ARGUMENT',
    `${what} belongs to ${from}, but the call is on ${on}; a transaction, fence or dependency stays in one store`);
}

module.exports = { checkStore, nameStore };
