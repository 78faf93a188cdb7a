// What services and daemon hosts share: taking work from the engine, and reporting the program's failures.
'use strict';

const { inspect } = require('node:util');
const { detached } = require('./origin.js');
const { isolator } = require('./context.js');
const { isError } = require('./realm.js');

const FAILURE_CHARACTERS_MAX = 4096;

/**
 * Dispatches items until their handle or the node closes. The pending operation keeps the process running, and the
 * handle and `owner` from being collected. The items do not inherit the deadline of a method that started the handle.
 * Each gets its own copy of the caller's async context.
 * @template T
 * @param {import('./operation.js').Owner} owner
 * @param {string} what names the handle in a warning
 * @param {() => Promise<T[]>} fetch
 * @param {(item: T) => void} dispatch
 * @returns {Promise<void>} never rejected
 */
async function receive(owner, what, fetch, dispatch) {
  const isolate = isolator();
  try {
    for (;;) {
      const items = await detached(fetch);
      if (items.length === 0 || owner.closed) return;
      for (const item of items) isolate(() => detached(() => dispatch(item)));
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
    const { name, message } = isError(thrown)
      ? thrown
      : new Error(typeof thrown === 'string' ? thrown : inspect(thrown));
    return `${name}: ${message}`.slice(0, FAILURE_CHARACTERS_MAX);
  } catch {
    return 'Error: the thrown value cannot be printed';
  }
}

module.exports = { describe, receive };
