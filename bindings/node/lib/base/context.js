// Gives each handler an async context of its own, so that what it sets with `enterWith` reaches no other handler.
'use strict';

const { AsyncResource } = require('node:async_hooks');
const { beforeHandler } = require('./storages.js');

/** @typedef {<T>(work: () => T) => T} Runner */

/** @type {Runner} runs `work` in a copy of the current context */
function isolated(work) {
  beforeHandler();
  return new AsyncResource('aspen.Handler').runInAsyncScope(work);
}

/**
 * Returns a function that runs each piece of work in a copy of the context that is current now. A loop needs that:
 * before Node.js 24, all promises that are older than the first use of a storage share one context.
 * @returns {Runner}
 */
function isolator() {
  const original = new AsyncResource('aspen.Context');
  return (work) => original.runInAsyncScope(() => isolated(work));
}

module.exports = { isolated, isolator };
