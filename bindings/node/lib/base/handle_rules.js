// The defaults that apply to a handle of the addon: those of the node that it came from.
'use strict';

const { defaultsOf } = require('./defaults.js');

/** @type {WeakMap<object, ReturnType<typeof defaultsOf>>} */
const rules = new WeakMap();

/** @type {(node: object, release: string | undefined) => void} */
function setRelease(node, release) {
  rules.set(node, defaultsOf(release));
}

/** @type {(handle: unknown) => ReturnType<typeof defaultsOf>} */
const rulesOf = (handle) => rules.get(/** @type {object} */ (handle)) ?? defaultsOf(undefined);

/** @type {<T extends object>(made: T, from: unknown) => T} */
function inheritRules(made, from) {
  rules.set(made, rulesOf(from));
  return made;
}

module.exports = { inheritRules, rulesOf, setRelease };
