// What services and daemon hosts share: taking work from the engine, and reporting the program's failures.
'use strict';

const { inspect, types } = require('node:util');
const { detached } = require('./origin.js');

const FAILURE_CHARACTERS_MAX = 4096;

/**
 * Dispatches items until their handle or the node closes. The pending operation keeps the process running, and the
 * handle and `owner` from being collected. The items do not inherit the deadline of a method that started the handle.
 * @template T
 * @param {import('./operation.js').Owner} owner
 * @param {string} what names the handle in a warning
 * @param {() => Promise<T[]>} fetch
 * @param {(item: T) => void} dispatch
 * @returns {Promise<void>} never rejected
 */
async function receive(owner, what, fetch, dispatch) {
  try {
    for (;;) {
      const items = await detached(fetch);
      if (items.length === 0 || owner.closed) return;
      detached(() => {
        for (const item of items) dispatch(item);
      });
    }
  } catch (error) {
    if (!owner.closed) process.emitWarning(`${what} stopped: ${describe(error)}`, 'AspenWarning');
  }
}

/**
 * "Type: message" for any thrown value.
 * @type {(thrown: unknown) => string}
 */
function describe(thrown) {
  try {
    const { name, message } = thrown instanceof Error || types.isNativeError(thrown)
      ? thrown
      : new Error(typeof thrown === 'string' ? thrown : inspect(thrown));
    return `${name}: ${message}`.slice(0, FAILURE_CHARACTERS_MAX);
  } catch {
    return 'Error: the thrown value cannot be printed';
  }
}

module.exports = { describe, receive };
