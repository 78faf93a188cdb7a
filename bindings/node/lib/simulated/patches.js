// Loads the simulation library, and gives simulated code virtual timers and clocks, and seeded randomness.
// Each replacement does the real thing for any other code, so the test runner is not affected.
'use strict';

const crypto = require('node:crypto');
const { existsSync } = require('node:fs');
const { syncBuiltinESMExports } = require('node:module');
const path = require('node:path');
const timers = require('node:timers');
const timerPromises = require('node:timers/promises');
const { types } = require('node:util');
const { Timer, processes } = require('./scheduler.js');

/** @import { Process } from './scheduler.js' */

const EXTRA = 'aspen-simulation';  // has the library of a prebuilt package
const DELAY_MS_MAX = 2 ** 31 - 1;
const UPTIME_NS = 1_000_000_000_000n;  // code takes a monotonic time of zero for "never"

const file = path.join(__dirname, '..', '..', 'build', 'simulation.node');
/** @type {Record<string, (...parameters: any[]) => any>} */
let library;
try {
  library = require(existsSync(file) ? file : EXTRA);
} catch (error) {
  throw new Error(`aspen: cannot load the simulation library; install the tarball ${EXTRA} beside aspen`, { cause: error });
}

/**
 * `simulated` gets the process, and then the arguments.
 * @type {(target: any, name: string, simulated: (owner: Process, ...parameters: any[]) => unknown) => void}
 */
function replace(target, name, simulated) {
  const real = target[name];
  /** @type {(this: unknown, ...parameters: unknown[]) => unknown} */
  const either = function (...parameters) {
    const owner = processes.getStore();
    return owner === undefined ? real.apply(this, parameters) : simulated(owner, ...parameters);
  };
  target[name] = Object.defineProperties(either, Object.getOwnPropertyDescriptors(real));
}

/** @type {(ms: unknown) => bigint} as Node.js reads a delay */
const delayOf = (ms) => BigInt(Math.trunc(Number(ms) >= 1 && Number(ms) <= DELAY_MS_MAX ? Number(ms) : 1)) * 1_000_000n;

/** @type {(owner: Process, callback: Function, rest: unknown[], delay: bigint, repeats?: boolean) => Timer} */
function startTimer(owner, callback, rest, delay, repeats = false) {
  if (typeof callback !== 'function') throw new TypeError("a timer's callback must be a function");
  return new Timer(owner, () => callback(...rest), delay, repeats);
}

/** @type {(owner: Process, delay: bigint, value: unknown, options?: import('timers').TimerOptions) => Promise<unknown>} */
function sleep(owner, delay, value, { signal, ref = true } = {}) {
  return new Promise((resolve, reject) => {
    const abort = () => {
      timer.close();
      const error = new Error('The operation was aborted', { cause: signal?.reason });
      reject(Object.assign(error, { name: 'AbortError', code: 'ABORT_ERR' }));
    };
    const timer = new Timer(owner, () => (signal?.removeEventListener('abort', abort), resolve(value)), delay, false);
    if (!ref) timer.unref();
    if (signal?.aborted) abort();
    else signal?.addEventListener('abort', abort, { once: true });
  });
}

function replaceTimers() {
  for (const target of /** @type {any[]} */ ([globalThis, timers])) {
    replace(target, 'setTimeout', (owner, callback, ms, ...rest) => startTimer(owner, callback, rest, delayOf(ms)));
    replace(target, 'setInterval', (owner, callback, ms, ...rest) => startTimer(owner, callback, rest, delayOf(ms), true));
    replace(target, 'setImmediate', (owner, callback, ...rest) => startTimer(owner, callback, rest, 0n));
    for (const name of ['clearTimeout', 'clearInterval', 'clearImmediate']) {
      const real = target[name];
      target[name] = (/** @type {unknown} */ timer) => {
        if (typeof timer === 'number' && timer < 0) timer = processes.getStore()?.scheduler.timers.find(({ id }) => id === timer);
        if (timer instanceof Timer) timer.close();
        else real(timer);
      };
    }
  }
  replace(timerPromises, 'setTimeout', (owner, ms, value, options) => sleep(owner, delayOf(ms), value, options));
  replace(timerPromises, 'setImmediate', (owner, value, options) => sleep(owner, 0n, value, options));
  replace(timerPromises, 'setInterval', async function* (owner, ms, value, options) {
    for (;;) yield await sleep(owner, delayOf(ms), value, options);
  });
  replace(timerPromises.scheduler, 'wait', (owner, ms, options) => sleep(owner, delayOf(ms), undefined, options));
  replace(AbortSignal, 'timeout', (owner, ms) => {
    const controller = new AbortController();
    const abort = () => controller.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError'));
    new Timer(owner, abort, delayOf(ms), false).unref();
    return controller.signal;
  });
}

function replaceClocks() {
  /** @type {(owner: Process) => bigint} */
  const now = ({ scheduler }) => (scheduler.stopping ? 0n : scheduler.world.now());
  replace(Date, 'now', (owner) => Number((owner.scheduler.epoch + now(owner)) / 1_000_000n));
  globalThis.Date = new Proxy(Date, {
    construct: (real, given, target) => Reflect.construct(real, given.length > 0 ? given : [Date.now()], target),
    apply: () => new Date().toString(),
  });
  replace(performance, 'now', (owner) => Number(UPTIME_NS + now(owner)) / 1e6);
  replace(process.hrtime, 'bigint', (owner) => UPTIME_NS + now(owner));
  replace(process, 'hrtime', (owner, [seconds, rest] = [0, 0]) => {
    const passed = UPTIME_NS + now(owner) - BigInt(seconds) * 1_000_000_000n - BigInt(rest);
    return [Number(passed / 1_000_000_000n), Number(passed % 1_000_000_000n)];
  });
}

function replaceRandomness() {
  /** @type {(owner: Process) => number} */
  const random = ({ scheduler }) => (scheduler.stopping ? 0 : Number(scheduler.world.random() >> 11n) / 2 ** 53);
  replace(Math, 'random', random);
  /** @type {(owner: Process, from: number, count: number) => string} */
  const digit = (owner, from, count) => (from + Math.floor(random(owner) * count)).toString(16);
  for (const target of [crypto, crypto.webcrypto]) {
    replace(target, 'randomUUID', (owner) => 'xxxxxxxx-xxxx-4xxx-yxxx-xxxxxxxxxxxx'
      .replace(/[xy]/g, (letter) => (letter === 'x' ? digit(owner, 0, 16) : digit(owner, 8, 4))));
  }
  replace(crypto, 'randomBytes', (owner, size, callback) => {
    const bytes = Buffer.from(Buffer.alloc(size).map(() => random(owner) * 256));
    return callback === undefined ? bytes : void startTimer(owner, callback, [null, bytes], 0n);
  });
}

/**
 * Makes the completions of the addon's operations go through their process.
 * @param {Record<string, any>} native
 */
function replaceOperations(native) {
  for (const [name, real] of Object.entries(native)) {
    if (typeof real !== 'function') continue;
    replace(native, name, (owner, ...parameters) => {
      const { scheduler } = owner;
      if (name === 'open') {
        if (scheduler.stopping || owner.state === 'dead') return new Promise(() => {});
        scheduler.world.enter(owner.host);
      }
      const result = real(...parameters);
      if (!(result instanceof Promise)) return result;
      return new Promise((resolve, reject) => {
        result.then((value) => {
          if (types.isExternal(value)) (name === 'open' ? scheduler.nodes : scheduler.handles).push(value);
          owner.deliver(() => resolve(value));
        }, (failure) => owner.deliver(() => reject(failure)));
      });
    });
  }
}

/** @param {Record<string, any>} native */
function install(native) {
  replaceTimers();
  replaceClocks();
  replaceRandomness();
  replaceOperations(native);
  syncBuiltinESMExports();
  native.simulator = library;
}

module.exports = { install };
