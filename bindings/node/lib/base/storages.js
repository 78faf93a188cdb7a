// Keeps a handler's `enterWith` in that handler, at no cost for a program without an AsyncLocalStorage.
//
// Before Node.js 24, promises are followed only from the first use of a storage on. Code that resumes from an earlier
// `await` runs in the main program's context, so its `enterWith` would reach other handlers. Following promises halves
// the call rate, so it begins for handlers only when the program makes or uses a storage. A handler that was waiting
// by then has its value removed from the main context again.
'use strict';

const { AsyncLocalStorage, createHook, executionAsyncId, executionAsyncResource } = require('node:async_hooks');
const { shared } = require('./shared.js');

const STORE_KEY = 'kResourceStore';  // a storage's constructor assigns it

function watchStorages() {
  const { prototype } = AsyncLocalStorage;
  const { enterWith, getStore } = prototype;
  let hasStorage = false;
  let following = false;
  let hasUnfollowedHandlers = false;

  /**
   * A storage of this package, which costs nothing until it is used.
   * @template T
   * @extends {AsyncLocalStorage<T>}
   */
  class OwnStorage extends AsyncLocalStorage {}

  function beforeHandler() {
    if (!hasStorage) {
      hasUnfollowedHandlers = true;
    } else if (!following) {
      following = true;
      createHook({ init() {} }).enable();
    }
  }

  function notice() {
    hasStorage = true;
    if (hasUnfollowedHandlers) beforeHandler();
  }

  if (!('_propagate' in prototype)) return { OwnStorage, beforeHandler };  // these storages need no async hooks

  Object.assign(OwnStorage.prototype, { enterWith, getStore, [STORE_KEY]: undefined });
  Object.defineProperty(prototype, STORE_KEY, {
    configurable: true,
    set(value) {
      Object.defineProperty(this, STORE_KEY, { value, configurable: true, enumerable: true, writable: true });
      notice();
    },
  });
  // A storage that is older than this package shows only when it is used.
  prototype.getStore = function () {
    if (!hasStorage) notice();
    return getStore.call(this);
  };
  prototype.enterWith = function (store) {
    notice();
    enterWith.call(this, store);
    if (!hasUnfollowedHandlers || executionAsyncId() !== 0) return;
    // The promises and callbacks that the handler makes until its next `await` have copied the value by then.
    const main = executionAsyncResource();
    queueMicrotask(() => Reflect.deleteProperty(main, Reflect.get(this, STORE_KEY)));
  };
  return { OwnStorage, beforeHandler };
}

module.exports = shared('storages', watchStorages);
