// Calling a generator function runs none of its body, so it cannot be a handler whose return means that the work is done.
'use strict';

const { isGeneratorFunction, isGeneratorObject } = require('node:util/types');
const { requestTypes } = require('../rpc/rpc_handler.js');

const REASON = 'a generator, whose body would never run; use a plain or async function';

/** @type {(handler: Function | undefined, what: string) => void} */
function refuseGenerator(handler, what) {
  if (handler && isGeneratorFunction(requestTypes.get(handler)?.handler ?? handler)) throw new TypeError(`${what} is ${REASON}`);
}

/**
 * Finds a generator function behind a wrapper, by its result. Other iterators pass.
 * @type {<T>(result: T, what: string) => T}
 */
function requireRun(result, what) {
  if (isGeneratorObject(result)) throw new TypeError(`${what} returned ${REASON}`);
  return result;
}

module.exports = { refuseGenerator, requireRun };
