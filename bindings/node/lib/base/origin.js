// The handler that starts an operation, for the inspector and for inherited deadlines.
//
// Operations have no task. An async context also reaches work that nobody awaits, so it cannot say that the holder of a
// lock is the one who waits.
'use strict';

const { OwnStorage } = require('./storages.js');
const native = /** @type {Record<string, Function>} */ (require('../native.js'));

/**
 * It also has the running actor or job, because each further storage would slow every promise down.
 * @typedef {object} Origin
 * @property {bigint} [handler]
 * @property {Lifetime | undefined} [lifetime]
 * @property {import('../rpc/rpc_nested.js').Parent} [parent]
 * @property {import('../actors/actor_host.js').Running | undefined} [actor]
 * @property {import('../jobs/job_attempt.js').Handling | undefined} [job]
 */

/** @type {import('node:async_hooks').AsyncLocalStorage<Origin | undefined>} */
const origins = new OwnStorage();

// A storage in use slows every promise of the process down, so plain services and queue workers do not turn it on.
let following = false;
/** @type {Origin | undefined} of a handler that runs without the storage, until its first `await` */
let starting;

/** @type {WeakSet<object>} an App's job workers and actor hosts whose handlers get a Lifetime */
const inheriting = new WeakSet();

/** A deadline and a cancellation that all operations of a handler inherit. */
class Lifetime {
  /** @param {number} timeoutNs 0: none */
  constructor(timeoutNs) {
    /** @type {unknown} */
    this.handle = native.newLifetime(timeoutNs);
  }

  end() {
    native.endLifetime(this.handle);
  }
}

const currentOrigin = () => (following ? origins.getStore() : starting);

/**
 * Runs `work`, and all that it starts, under an origin.
 * @type {<T>(origin: Origin, work: () => T) => T}
 */
function under(origin, work) {
  following = true;
  return origins.run(origin, work);
}

/**
 * Like `under`, but while the storage is off it covers only the synchronous part of `work`.
 * @type {<T>(origin: Origin | undefined, work: () => T) => T}
 */
function startUnder(origin, work) {
  if (following) return origin === origins.getStore() ? work() : origins.run(origin, work);
  const outer = starting;
  starting = origin;
  try {
    return work();
  } finally {
    starting = outer;
    if (following) origins.enterWith(outer);
  }
}

/** Before an acquire: a deadlock is found only if the handler's later waits have the origin of its hold. */
function keepOrigin() {
  if (following || starting === undefined) return;
  following = true;
  origins.enterWith(starting);
}

/** @type {<T>(work: () => T) => T} */
function detached(work) {
  const origin = currentOrigin();
  return startUnder(origin && { actor: origin.actor, job: origin.job }, work);
}

module.exports = { Lifetime, currentOrigin, detached, inheriting, keepOrigin, startUnder, under };
