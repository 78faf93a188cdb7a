// Runs the JavaScript of one simulated run, and lets virtual time pass when it has nothing to do.
//
// Code belongs to a process, one start of a host, through its async context. A process is reached only by completions
// and timers, so holding these pauses it, and dropping them crashes it: no `finally` block runs.
'use strict';

const { AsyncLocalStorage, AsyncResource } = require('node:async_hooks');
const { setImmediate: realImmediate } = require('node:timers');
const { inspect } = require('node:util');
const { isError } = require('../base/realm.js');

// A loop that polls with setImmediate would stop the clock, so this many steps without a wait take a millisecond.
const BUSY_STEPS_MAX = 1000;

/** @typedef {Record<string, (...parameters: any[]) => any>} World the functions of aspen_sim.h, with their handle */

/** @type {AsyncLocalStorage<Process | undefined>} */
const processes = new AsyncLocalStorage();

class Process {
  /** @type {'running' | 'paused' | 'dead'} */
  state = 'running';
  /** @type {(() => void)[]} completions that came while it was paused */
  held = [];
  /** @type {Map<object, object>} its part of shared objects */
  kept = new Map();

  /**
   * @param {Scheduler} scheduler
   * @param {number} host
   */
  constructor(scheduler, host) {
    this.scheduler = scheduler;
    this.host = host;
  }

  /** @param {() => void} settle */
  deliver(settle) {
    if (this.scheduler.stopping || this.state === 'dead') return;
    if (this.state === 'paused') this.held.push(settle);
    else settle();
  }
}

/** What setTimeout, setInterval and setImmediate return. */
class Timer {
  #resource = new AsyncResource('aspen.Timer');
  #callback;
  #referenced = true;
  due = 0n;

  /**
   * @param {Process} owner
   * @param {() => void} callback
   * @param {bigint} delay 0: an immediate
   * @param {boolean} repeats
   */
  constructor(owner, callback, delay, repeats) {
    this.#callback = callback;
    this.owner = owner;
    this.delay = delay;
    this.repeats = repeats;
    this.id = -(++owner.scheduler.serial);  // no real timer has it
    this.refresh();
  }

  fire() {
    if (this.repeats) this.refresh();
    else this.close();
    this.#resource.runInAsyncScope(this.#callback, this);
  }

  refresh() {
    const { timers, world } = this.close().owner.scheduler;
    this.due = (this.owner.scheduler.stopping ? 0n : world.now()) + this.delay;
    timers.splice(timers.findLastIndex((other) => other.due <= this.due) + 1, 0, this);
    return this;
  }

  close() {
    const { timers } = this.owner.scheduler;
    const index = timers.indexOf(this);
    if (index >= 0) timers.splice(index, 1);
    return this;
  }

  ref() {
    this.#referenced = true;
    return this;
  }

  unref() {
    this.#referenced = false;
    return this;
  }

  hasRef() {
    return this.#referenced;
  }

  [Symbol.dispose]() {
    this.close();
  }

  [Symbol.toPrimitive]() {
    return this.id;
  }
}

class Scheduler {
  /** @type {Timer[]} the next first */
  timers = [];
  serial = 0;
  stopping = false;
  /** @type {unknown} */
  error;
  /** @type {unknown[]} native handles, which the garbage collector would close at times that no seed repeats */
  handles = [];
  /** @type {unknown[]} the native nodes among them */
  nodes = [];
  afterAdvance = () => {};
  /** Node.js itself, or a library that was loaded before aspen, has called the real setImmediate. */
  hasRealImmediate = false;
  /** @type {Map<string, number>} how often each place in the code has drawn random bytes */
  draws = new Map();

  /** @param {World} world */
  constructor(world) {
    this.world = world;
    /** @type {bigint} */
    this.epoch = world.epoch();
    this.entropy = String(world.random());
  }

  /** @param {unknown} error */
  fail(error) {
    if (this.stopping) return;
    this.stopping = true;
    this.error = error;
    const place = isError(error) ? error.stack?.match(/\n {4}at (?!.*(node:|bindings\/node\/lib)).*/)?.[0] : '';
    this.world.fail(isError(error) ? `${error.name}: ${error.message.trimEnd()}${place ?? ''}` : inspect(error));
  }

  /** @param {() => number} drain settles the operations that have completed, and counts them */
  async run(drain) {
    for (let busy = 1; ; ++busy) {
      await new Promise((resolve) => realImmediate(resolve));  // after all promise jobs
      if (this.stopping) return;
      const polls = this.hasRealImmediate;
      if (polls) {
        this.hasRealImmediate = false;
        if (busy % BUSY_STEPS_MAX !== 0) continue;
        this.#advance(this.world.now() + 1_000_000n);
        ++busy;
      }
      if (drain() > 0) continue;
      // aspen's own immediates serve all processes, and must not be lost with one.
      const next = this.timers.find(({ owner, delay }) => owner.state === 'running' || delay === 0n);
      const now = this.world.now();
      if (polls && (next === undefined || next.due > now)) continue;
      if (next === undefined || next.due > now) {
        busy = 0;
        this.#advance(next?.due ?? -1n);
      } else if (busy % BUSY_STEPS_MAX === 0) {
        this.#advance(now + 1_000_000n);
      } else {
        try {
          next.fire();
        } catch (error) {
          this.fail(error);
        }
      }
    }
  }

  /** @param {bigint} until */
  #advance(until) {
    if (this.world.advance(until) === 0) this.afterAdvance();
    else this.stopping = true;
  }
}

module.exports = { Process, Scheduler, Timer, processes };
