// Work that needs a node once more before it closes.
'use strict';

/** @type {WeakMap<object, Set<() => Promise<void>>>} */
const steps = new WeakMap();

/**
 * The steps that `node.close()` awaits first. None may reject.
 * @type {(node: object) => Set<() => Promise<void>>}
 */
function beforeClose(node) {
  const own = steps.get(node) ?? new Set();
  steps.set(node, own);
  return own;
}

module.exports = { beforeClose };
