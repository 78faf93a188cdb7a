// Makes `node.close()` wait for the calls of storage adapters. A Repo starts some that nothing awaits, not even its
// `flush()`, such as storing its id. If the close failed one, that unhandled rejection would end the process.
'use strict';

const { setTimeout: sleep } = require('node:timers/promises');

const { beforeClose } = require('../base/before_close.js');
const { nodeOf } = require('../storage/same_store.js');

/** @import * as aspen from '../index.js' */

const WAIT_MS_MAX = 10_000;
const POLL_MS = 5;

/** @type {WeakMap<aspen.Node, number>} the number of calls */
const running = new WeakMap();

/**
 * It looks from a timer, because the end of one call can start the next.
 * @param {aspen.Node} node
 */
async function settle(node) {
  for (let waitedMs = 0; waitedMs < WAIT_MS_MAX; waitedMs += POLL_MS) {
    await sleep(POLL_MS);
    if (running.get(node) === 0) return;
  }
}

/** @type {<T>(store: aspen.Node | aspen.Store, call: Promise<T>) => Promise<T>} */
function beforeNodeCloses(store, call) {
  const node = nodeOf(store);
  if (!running.has(node)) beforeClose(node).add(() => settle(node));
  const count = (/** @type {number} */ change) => running.set(node, (running.get(node) ?? 0) + change);
  count(1);
  return call.finally(() => count(-1));
}

module.exports = { beforeNodeCloses };
