// Finds the rejected promises of workflows where there are no promise hooks, as in Bun.
//
// A rejection belongs to a workflow by its async context, or because a command delivered its error. Bun gives no context
// to one that only passes through `then` or `Promise.all`. During an attempt, such a rejection is therefore only logged.
'use strict';

const { FailureLog } = require('../base/failure.js');
const { currentOrigin } = require('../base/origin.js');
const { shared } = require('../base/shared.js');

/** @import { PromiseWatch } from './workflow_promises.js' */
/** @typedef {(error: unknown, promise: Promise<unknown>) => boolean} Claim returns whether it has dealt with it */

/** @returns {Claim[]} one for each load of the package */
function listen() {
  /** @type {Claim[]} */
  const claims = [];
  process.on('unhandledRejection', (error, promise) => {
    if (claims.some((claim) => claim(error, promise))) return;
    if (process.listenerCount('unhandledRejection') === 1) throw error;  // as without this listener
  });
  return claims;
}

class Rejections {
  /** @type {WeakMap<object, PromiseWatch>} by delivered errors, and by rejected promises */
  #watches = new WeakMap();
  #failures = new FailureLog();
  #inAttempt;

  /** @param {() => boolean} inAttempt */
  constructor(inAttempt) {
    this.#inAttempt = inAttempt;
    shared('rejections', listen).push((error, promise) => this.#claim(error, promise));
    process.on('rejectionHandled', (promise) => this.#watches.get(promise)?.awaited(promise));
  }

  /** @type {(error: unknown, watch: PromiseWatch) => void} */
  expect(error, watch) {
    this.#watches.set(Object(error), watch);
  }

  /** @type {Claim} */
  #claim(error, promise) {
    const origin = currentOrigin();
    if (origin?.job?.inStep) return false;
    const watch = origin?.job?.routine?.promises ?? this.#watches.get(Object(error));
    if (watch) {
      this.#watches.set(promise, watch);
      watch.unhandled(promise, error);
      return true;
    }
    if (origin !== undefined || !this.#inAttempt()) return false;
    this.#failures.report('a promise that nothing has awaited yet', error);
    return true;
  }
}

module.exports = { Rejections };
