// What a test sees of one run: hosts, programs and faults. See index.d.ts.
'use strict';

const { App } = require('../app/app.js');
const { nanoseconds, text } = require('../call.js');
const { AspenError } = require('../error.js');
const errorTable = require('../errors.js');
const { releaseOf } = require('../base/defaults.js');
const { Node, connect } = require('../node.js');
const { nodeOf } = require('../storage/same_store.js');
const { Process, Timer, processes } = require('./scheduler.js');
const { refuseGenerator } = require('../base/generators.js');

/** @import * as types from './index.js' */
/** @import { Scheduler } from './scheduler.js' */

const [CRASH, RESTART, PAUSE, RESUME, PARTITION, HEAL, FILL_DISK, FREE_DISK] = [1, 2, 3, 4, 5, 6, 7, 8];
const START_MS_MAX = 1000;
const START_POLL_MS = 5;
const DURATION_MS_MAX = 4e12;  // longer than a run can last

/** @type {(ms: number | undefined, name: string) => bigint} 0: without end */
function durationOf(ms, name) {
  if (ms === undefined || ms === Infinity) return 0n;
  if (ms === 0) return 1n;
  nanoseconds(ms, name);
  return BigInt(Math.ceil(Math.min(ms, DURATION_MS_MAX) * 1e6));
}

class Host {
  starts = 0;
  /** @type {Process | undefined} */
  process;
  /** @type {unknown} */
  node;

  /**
   * @param {string} name
   * @param {number} index
   * @param {(host: Host) => Promise<void>} [program]
   */
  constructor(name, index, program) {
    this.name = name;
    this.index = index;
    this.program = program;
  }
}

/** @implements {types.Simulation} */
class Simulation {
  #scheduler;
  #world;
  /** @type {Host[]} */
  #programs = [];
  /** @type {unknown[]} */
  #clients = [];
  #faults = 'none';
  #faulted = false;

  /**
   * @param {Scheduler} scheduler
   * @param {number} members
   */
  constructor(scheduler, members) {
    this.#scheduler = scheduler;
    this.#world = scheduler.world;
    this.seed = Number(this.#world.seed());
    /** @type {string} */
    this.ticket = this.#world.ticket();
    this.members = Array.from({ length: members }, (_, at) => new Host(`member-${at + 1}`, at + 1));
    scheduler.afterAdvance = () => this.#followHosts();
  }

  get nowMs() {
    return Number(this.#world.now()) / 1e6;
  }

  get leader() {
    return this.members[this.#world.leader() - 1];
  }

  get trace() {
    return String(this.#world.trace());
  }

  /** @type {types.Simulation['note']} */
  note(line) {
    this.#world.enter(processes.getStore()?.host ?? 0);
    this.#world.note(String(line));
  }

  /** @type {types.Simulation['sleep']} */
  sleep(ms) {
    const owner = processes.getStore();
    if (owner === undefined) throw new Error('simulation.sleep works only inside the test and its programs');
    return new Promise((resolve) => ms === Infinity || new Timer(owner, resolve, durationOf(ms ?? NaN, 'ms'), false));
  }

  /** @type {types.Simulation['connect']} */
  async connect({ ticket = this.ticket, ...options } = {}) {
    const node = await /** @type {Function} */ (connect)(ticket, options);
    this.#world.adopt(node.id);
    this.#clients.push(node);
    return node;
  }

  /** @type {types.Simulation['start']} */
  async start(main, { name, ticket = this.ticket, ...options } = {}) {
    if (typeof main !== 'function' && !(main instanceof App)) {
      throw new TypeError('main must be a function, not its result, or an App');
    }
    refuseGenerator(typeof main === 'function' ? main : undefined, 'main');
    name ??= `${(typeof main === 'function' ? main.name || 'program' : 'app').slice(0, 40)}-${this.#programs.length + 1}`;
    const index = this.#world.addHost(text(name, 'name'));
    this.#check(Math.max(-index, 0));
    const host = new Host(name, index, async (self) => {
      const node = self.node = await /** @type {Function} */ (connect)(ticket, { defaults: releaseOf(main), ...options });
      await (typeof main === 'function' ? main(node) : main.start(node));
    });
    this.#programs.push(host);
    this.#followHosts();
    for (const end = this.nowMs + START_MS_MAX; this.nowMs < end;) {
      await this.sleep(START_POLL_MS);
      if (host.node !== undefined && !this.#world.hostBusy(index)) break;
    }
    return host;
  }

  /** @type {types.Simulation['faults']} */
  async faults(kinds, during) {
    if (typeof during !== 'function') throw new TypeError('faults takes the kinds and a function to run under them');
    const outer = this.#faults;
    this.#setFaults(Array.isArray(kinds) ? kinds.join(',') : text(kinds, 'kinds'));
    try {
      return await during();
    } finally {
      this.#setFaults(outer);
    }
  }

  /** @type {types.Simulation['crash']} */
  crash(host, downMs = 1000) {
    this.#inject(CRASH, host, host, downMs);
  }

  /** @type {types.Simulation['restart']} */
  restart(host) {
    this.#inject(RESTART, host, host);
  }

  /** @type {types.Simulation['pause']} */
  pause(host, ms) {
    this.#inject(PAUSE, host, host, ms);
  }

  /** @type {types.Simulation['resume']} */
  resume(host) {
    this.#inject(RESUME, host, host);
  }

  /** @type {types.Simulation['partition']} */
  partition(a, b, ms) {
    for (const one of [a].flat()) {
      for (const other of [b].flat()) {
        if (this.#indexOf(one) !== this.#indexOf(other)) this.#inject(PARTITION, one, other, ms);
      }
    }
  }

  /** @type {types.Simulation['isolate']} */
  isolate(host, ms) {
    this.#inject(PARTITION, host, host, ms);
  }

  heal() {
    this.#inject(HEAL, this.members[0], this.members[0]);
  }

  /** @type {types.Simulation['fillDisk']} */
  fillDisk(host, ms) {
    this.#inject(FILL_DISK, host, host, ms);
  }

  /** @type {types.Simulation['freeDisk']} */
  freeDisk(host) {
    this.#inject(FREE_DISK, host, host);
  }

  /** @param {number} status */
  #check(status) {
    if (status !== 0) throw AspenError.local(errorTable.find((row) => row.number === status)?.name, this.#world.message());
  }

  /** @type {(place: unknown) => number} */
  #indexOf(place) {
    if (place instanceof Host) return place.index;
    const its = nodeOf(/** @type {any} */ (place));
    if (its instanceof Node) return this.#programs.find(({ node }) => node === its)?.index ?? 0;
    throw new TypeError('that is not a host; pass what `start` resolved to, one of `members`, or a node');
  }

  /** @type {(action: number, host: unknown, other: unknown, ms?: number) => void} */
  #inject(action, host, other, ms) {
    this.#check(this.#world.inject(action, this.#indexOf(host), this.#indexOf(other), durationOf(ms, 'the duration')));
    this.#faulted = true;
    this.#followHosts();
  }

  /** @param {string} kinds */
  #setFaults(kinds) {
    this.#check(this.#world.faults(kinds));
    this.#faults = kinds;
    this.#faulted = true;
    this.#followHosts();
  }

  #followHosts() {
    for (const host of this.#programs) {
      const state = Number(this.#world.hostState(host.index));
      if (host.process !== undefined && Math.abs(state) !== host.starts) {
        host.process.state = 'dead';
        this.#scheduler.timers = this.#scheduler.timers.filter(({ owner, delay }) => owner !== host.process || !delay);
        host.process = host.node = undefined;
      }
      if (Math.abs(state) > host.starts) {
        host.starts = Math.abs(state);
        const owner = host.process = new Process(this.#scheduler, host.index);
        processes.run(owner, () => host.program?.(host).catch((error) => this.#exit(host, error)));
      }
      if (host.process === undefined) continue;
      host.process.state = state > 0 ? 'running' : 'paused';
      if (state > 0) for (const settle of host.process.held.splice(0)) settle();
    }
  }

  /**
   * As a service manager would, it restarts a program that a fault has ended.
   * @type {(host: Host, error: any) => void}
   */
  #exit(host, error) {
    const transient = error instanceof AspenError && (error.retryable || ['DEADLINE_EXCEEDED', 'FENCED'].includes(error.code));
    if (!transient || !this.#faulted) return this.#scheduler.fail(error);
    this.note(`exits with ${error.code}: ${error.message}`);
    this.crash(host);
  }
}

module.exports = { Simulation, durationOf };
