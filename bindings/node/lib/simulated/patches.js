// Loads the simulation library, and gives simulated code virtual timers and clocks, and seeded randomness.
// Each replacement does the real thing for any other code, so the test runner is not affected.
'use strict';

const crypto = require('node:crypto');
const { existsSync } = require('node:fs');
const { syncBuiltinESMExports } = require('node:module');
const os = require('node:os');
const path = require('node:path');
const timers = require('node:timers');
const timerPromises = require('node:timers/promises');
const { types } = require('node:util');
const { Timer, processes } = require('./scheduler.js');
const { isPromise } = require('../base/realm.js');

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
  if (real === undefined) return;  // a later Node.js has it
  /** @type {(this: unknown, ...parameters: unknown[]) => unknown} */
  const either = function (...parameters) {
    const owner = processes.getStore();
    return owner === undefined ? real.apply(this, parameters) : simulated(owner, ...parameters);
  };
  const value = Object.defineProperties(either, Object.getOwnPropertyDescriptors(real));
  Object.defineProperty(target, name, { value, writable: true, configurable: true });  // Node.js 18 refuses some assignments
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
  replace(timerPromises.scheduler, 'yield', (owner) => sleep(owner, 0n, undefined));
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
  globalThis.Date = Date.prototype.constructor = new Proxy(Date, {
    construct: (real, given, target) => Reflect.construct(real, given.length > 0 ? given : [Date.now()], target),
    apply: () => new Date().toString(),
  });
  replace(performance, 'now', (owner) => Number(UPTIME_NS + now(owner)) / 1e6);
  for (const target of [process, os]) replace(target, 'uptime', (owner) => Number(UPTIME_NS + now(owner)) / 1e9);
  replace(process.hrtime, 'bigint', (owner) => UPTIME_NS + now(owner));
  replace(process, 'hrtime', (owner, [seconds, rest] = [0, 0]) => {
    const passed = UPTIME_NS + now(owner) - BigInt(seconds) * 1_000_000_000n - BigInt(rest);
    return [Number(passed / 1_000_000_000n), Number(passed % 1_000_000_000n)];
  });
  replace(process, 'cpuUsage', () => ({ user: 0, system: 0 }));  // computing takes no time
  const [origin, mark] = [performance.timeOrigin, performance.mark.bind(performance)];
  replace(performance, 'mark', (_, name, options) => mark(name, { startTime: performance.now(), ...options }));
  Object.defineProperty(performance, 'timeOrigin', {
    configurable: true,
    get() {
      const owner = processes.getStore();
      return owner === undefined ? origin : Number(owner.scheduler.epoch - UPTIME_NS) / 1e6;
    },
  });
  const { Now, Instant } = Reflect.get(globalThis, 'Temporal') ?? {};
  if (Now === undefined) return;
  replace(Now, 'instant', (owner) => new Instant(owner.scheduler.epoch + now(owner)));
  replace(Now, 'zonedDateTimeISO', (_, zone = Now.timeZoneId()) => Now.instant().toZonedDateTimeISO(zone));
  for (const type of ['DateTime', 'Date', 'Time']) {
    replace(Now, `plain${type}ISO`, (_, zone) => Now.zonedDateTimeISO(zone)[`toPlain${type}`]());
  }
}

// Without a date, they read the clock.
function replaceDateFormats() {
  const { prototype } = Intl.DateTimeFormat;
  const { format, formatToParts } = /** @type {any} */ (Object.getOwnPropertyDescriptors(prototype));
  Object.defineProperty(prototype, 'format', {
    get() {
      const real = format.get.call(this);
      return (date = Date.now()) => real(date);
    },
  });
  prototype.formatToParts = function (date = Date.now()) {
    return formatToParts.value.call(this, date);
  };
}

/** The nearest caller outside this file and Node.js, without its directory. */
function callingPlace() {
  const { prepareStackTrace, stackTraceLimit } = Error;
  Error.prepareStackTrace = (_, sites) => sites.find((site) => !/^node:|^$/.test(site.getFileName() ?? '') && site.getFileName() !== __filename);
  Error.stackTraceLimit = 10;
  const site = /** @type {any} */ (new Error().stack);
  Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  return `${path.basename(site?.getFileName?.() ?? '')}:${site?.getFunctionName?.()}`;
}

/**
 * Each calling function has its own sequence. Otherwise a library that draws when it is first used, as Fastify does,
 * would change all later values of the first run.
 * @type {(owner: Process, size: number) => Buffer}
 */
function draw({ scheduler: { draws, entropy } }, size) {
  const place = callingPlace();
  draws.set(place, (draws.get(place) ?? 0) + 1);
  const key = crypto.createHash('sha256').update(`${entropy} ${place} ${draws.get(place)}`).digest();
  return crypto.createCipheriv('aes-256-ctr', key, Buffer.alloc(16)).update(Buffer.alloc(size));
}

function replaceRandomness() {
  /** @type {(owner: Process) => number} */
  const random = (owner) => Number(draw(owner, 8).readBigUInt64LE() >> 11n) / 2 ** 53;
  replace(Math, 'random', random);
  const web = Object.getPrototypeOf(crypto.webcrypto);
  for (const target of [crypto, web]) {
    replace(target, 'randomUUID', (owner) => {
      const bytes = draw(owner, 16);
      bytes[8] = 0x80 | (bytes[8] & 0x3f);
      return bytes.toString('hex').replace(/(.{8})(.{4}).(.{3})(.{4})/, '$1-$2-4$3-$4-');
    });
  }
  replace(crypto, 'randomUUIDv7', () => {
    const time = Date.now().toString(16).padStart(12, '0');
    return `${time.slice(0, 8)}-${time.slice(8)}-7${crypto.randomUUID().slice(15)}`;
  });
  /** @type {(owner: Process, target: any, offset?: number, count?: number) => unknown} in elements of `target` */
  function fill(owner, target, offset = 0, count = undefined) {
    const width = target.BYTES_PER_ELEMENT ?? 1;
    const whole = Buffer.from(target.buffer ?? target, target.byteOffset, target.byteLength);
    const size = count === undefined ? whole.length - offset * width : count * width;
    whole.set(draw(owner, size), offset * width);
    return target;
  }
  /** @type {(name: string, make: (owner: Process, ...parameters: any[]) => unknown) => void} */
  const replaceWithCallback = (name, make) => replace(crypto, name, (owner, ...parameters) => {
    const callback = typeof parameters.at(-1) === 'function' ? parameters.pop() : undefined;
    const value = make(owner, ...parameters);
    return callback === undefined ? value : void startTimer(owner, callback, [null, value], 0n);
  });
  replace(web, 'getRandomValues', (owner, target) => fill(owner, target));
  replace(crypto, 'randomFillSync', fill);
  replaceWithCallback('randomFill', fill);
  replaceWithCallback('randomBytes', (owner, size) => fill(owner, Buffer.alloc(size)));
  replaceWithCallback('randomInt', (owner, first, second) => {
    const [min, max] = second === undefined ? [0, first] : [first, second];
    if (![min, max].every(Number.isSafeInteger) || min >= max) throw new RangeError('randomInt needs integers with min < max');
    return min + Math.floor(random(owner) * (max - min));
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
      if (!isPromise(result)) return result;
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
  replaceDateFormats();
  replaceRandomness();
  replaceOperations(native);
  syncBuiltinESMExports();
  native.simulator = library;
}

module.exports = { install };
