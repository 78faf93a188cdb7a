// Hands daemons over at process.exit(). The event loop has stopped by then, and no `await` resumes, so hosts are polled.
'use strict';

const { writeSync } = require('node:fs');
const { isPromise } = require('node:util/types');
const vm = require('node:vm');
const { shared } = require('../base/shared.js');

const EXIT_MS_MAX = 25_000;  // Kubernetes kills a process after 30 s

/**
 * `poll` does the work that is ready, and returns whether there is more to wait for. `unsaved` names the daemons left.
 * @typedef {{ poll: () => boolean, unsaved: () => string[] }} HandOver
 */

/** @type {Set<() => HandOver>} each begins the hand-over of one host */
const handOvers = shared('handOvers', () => new Set());

/** @type {{ context: vm.Context, script: vm.Script } | undefined} */
let observer;

/** Bun's contexts share one microtask queue, but it can read a promise's state. */
const peek = /** @type {any} */ (globalThis).Bun?.peek;

/**
 * The outcome of `await value`, or undefined if that would have to wait. A promise's callback goes to the microtask queue
 * of the callback's context. So a context with a queue of its own gets the outcome, and none of the program's code runs.
 * @type {<T>(value: T) => PromiseSettledResult<Awaited<T>> | undefined}
 */
function settledNow(/** @type {any} */ value) {
  if (!isPromise(value)) return typeof value?.then === 'function' ? undefined : { status: 'fulfilled', value };
  if (peek) {
    const status = peek.status(value);
    if (status === 'pending') return undefined;
    return status === 'fulfilled' ? { status, value: peek(value) } : { status, reason: peek(value) };
  }
  observer ??= {
    context: vm.createContext({}, { microtaskMode: 'afterEvaluate' }),
    script: new vm.Script(`{
      const outcomes = [];
      promise.then((value) => outcomes.push({ status: 'fulfilled', value }),
        (reason) => outcomes.push({ status: 'rejected', reason }));
      outcomes;
    }`),
  };
  observer.context.promise = value;
  return observer.script.runInContext(observer.context)[0];
}

function handOverAtExit() {
  if (handOvers.size === 0) return;
  const begun = Array.from(handOvers, (begin) => begin());
  handOvers.clear();
  const pause = new Int32Array(new SharedArrayBuffer(4));
  const serve = () => {
    for (let left = begun; (left = left.filter((one) => one.poll())).length > 0;) Atomics.wait(pause, 0, 0, 1);
  };
  let cause = "a daemon's method had not finished";
  try {
    if (!settledNow(Promise.resolve())) throw new Error('this runtime cannot run daemons at exit');
    vm.runInNewContext('serve()', { serve }, { timeout: EXIT_MS_MAX });  // which also ends a method that loops for ever
  } catch (error) {
    cause = /** @type {Error} */ (error).message;
  }
  try {
    for (const name of begun.flatMap((one) => one.unsaved())) {
      writeSync(2, `aspen: daemon ${JSON.stringify(name)} was not saved at exit: ${cause}; await node.close() before exiting\n`);
    }
  } catch {
    // Standard error is closed or full, and the nodes must still close.
  }
}

module.exports = { handOverAtExit, handOvers, settledNow };
