// Runs a test for each seed; the library chooses the runs, shrinks a failure and writes the report. See index.d.ts.
'use strict';

const path = require('node:path');
const native = /** @type {Record<string, any>} */ (require('../native.js'));
const { simulated } = require('../app/app.js');
const { checkRelease, environmentRelease } = require('../base/defaults.js');
const { collect, newTag } = require('../call.js');
const { outsideWork } = require('./outside_work.js');
const { Process, Scheduler, processes } = require('./scheduler.js');
const { Simulation, durationOf } = require('./simulation.js');
const { forgetNode } = require('../base/retained.js');
const { refuseGenerator } = require('../base/generators.js');

/** @import * as types from './index.js' */
/** @import { World } from './scheduler.js' */

const SETTLE_MS = 100;
const TIMERS_MS_MAX = 60_000;  // for those of the test to run out, after it has returned
const OPTIONS = ['seeds', 'members', 'busyMsMax', 'defaults'];
const UNCAUGHT = ['uncaughtException', 'unhandledRejection'];

class SimulationFailed extends Error {
  name = 'SimulationFailed';
}

simulated.stateOf = (app) => {
  const kept = processes.getStore()?.kept;
  if (kept !== undefined && !kept.has(app)) kept.set(app, {});
  return kept?.get(app);
};

/** @type {(word: string) => string} */
const quoted = (word) => `'${word.replaceAll("'", "'\\''")}'`;

/** @type {(test: unknown, name: string) => string} */
function replayCommand(test, name) {
  // A subtest runs only if the tests around it match too.
  const names = /** @type {{fullName?: string}} */ (test).fullName?.split(' > ') ?? [];
  const pattern = (/** @type {string} */ one) => `^${one.replace(/[\\^$.*+?()[\]{}|/]/g, '\\$&')}$`;
  const patterns = [...new Set([name, ...names])].map((one) => `--test-name-pattern=${quoted(pattern(one))} `);
  const only = typeof test === 'string' ? '' : `--test ${patterns.join('')}`;
  // Those patterns also match all its siblings, which `simulate` then skips.
  const nested = names.length > 1 ? `ASPEN_SIM_TEST=${quoted(names.join(' > '))} ` : '';
  return `ASPEN_SIM_SEEDS={seeds} ${nested}node ${only}${quoted(path.relative('', process.argv[1] ?? ''))}`;
}

/** @type {(scheduler: Scheduler, simulation: Simulation, body: Function) => Promise<void>} */
async function runTest(scheduler, simulation, body) {
  await body(simulation);
  const left = () => scheduler.timers.filter((timer) => timer.owner.host === 0 && timer.hasRef()).length;
  const end = simulation.nowMs + TIMERS_MS_MAX;
  do await simulation.sleep(SETTLE_MS); while (left() > 0 && simulation.nowMs < end);
  if (left() > 0) throw new Error(`the test has leaked timers (${left()}); end each loop and interval before it returns`);
  while (!scheduler.world.settle()) {
    scheduler.afterAdvance();
    await simulation.sleep(SETTLE_MS);
  }
  scheduler.stopping = true;
}

/** @type {(world: World, members: number, defaults: string, body: Function) => Promise<unknown>} resolves to what the run threw */
async function runOnce(world, members, defaults, body) {
  const scheduler = new Scheduler(world);
  const simulation = new Simulation(scheduler, members);
  const emitter = /** @type {NodeJS.EventEmitter} */ (process);
  const fail = (/** @type {unknown} */ error) => scheduler.fail(error);
  const listeners = UNCAUGHT.map((event) => /** @type {(() => void)[]} */ (emitter.rawListeners(event)));
  const { ASPEN_TICKET, ASPEN_STORE, ASPEN_DEFAULTS } = process.env;
  Object.assign(process.env, { ASPEN_TICKET: simulation.ticket, ASPEN_STORE: '', ASPEN_DEFAULTS: defaults });
  for (const event of UNCAUGHT) emitter.removeAllListeners(event).on(event, fail);
  native.setManual(true);
  outsideWork.enable();
  try {
    processes.run(new Process(scheduler, 0), () => runTest(scheduler, simulation, body).catch(fail));
    await scheduler.run(native.drain);
  } finally {
    outsideWork.disable();
    scheduler.stopping = true;
    world.end();
    collect();  // its immediate may have ended with the run
    do await new Promise(setImmediate); while (native.drain() > 0);
    native.setManual(false);
    scheduler.nodes.forEach(forgetNode);
    await Promise.allSettled(scheduler.nodes.map((node) => native.close(node, newTag())));
    for (const [index, event] of UNCAUGHT.entries()) {
      emitter.off(event, fail);
      for (const listener of listeners[index]) emitter.on(event, listener);
    }
    for (const [name, value] of Object.entries({ ASPEN_TICKET, ASPEN_STORE, ASPEN_DEFAULTS })) {
      if (value === undefined) delete process.env[name];
      else process.env[name] = value;
    }
  }
  return scheduler.error;
}

/** @type {typeof types.simulate} */
async function simulate(test, body, options = {}) {
  const name = typeof test === 'string' ? test : test?.name;
  if (typeof test === 'function' || typeof name !== 'string' || typeof body !== 'function') {
    throw new TypeError('simulate takes the test context or a name, and then a function: simulate(t, async (simulation) => {})');
  }
  refuseGenerator(body, "the simulation's function");
  const unknown = Object.keys(options).find((key) => !OPTIONS.includes(key));
  if (unknown !== undefined) throw new TypeError(`unknown option ${JSON.stringify(unknown)}; the options are ${OPTIONS.join(', ')}`);
  const { seeds = '', members = 3, busyMsMax } = options;
  const defaults = checkRelease(options.defaults) ?? environmentRelease();
  if (members !== members >>> 0 || members === 0) throw new RangeError(`members is ${members}; 1 to 9`);
  if (native.simulator === undefined) {
    throw new Error("aspen was loaded without its simulation library; require 'aspen/simulation' before 'aspen'");
  }
  const context = /** @type {{fullName?: string, skip?: (why: string) => void}} */ (test);
  const replayed = process.env.ASPEN_SIM_TEST;
  if (replayed && context.skip && context.fullName !== replayed) return context.skip('ASPEN_SIM_TEST names another test');
  const { make, ...functions } = native.simulator;
  let handle = make(members, name, String(seeds), replayCommand(test, name), durationOf(busyMsMax, 'busyMsMax'), defaults);
  const world = Object.fromEntries(Object.entries(functions).map(([key, call]) => [key, (/** @type {unknown[]} */ ...rest) => {
    if (handle === undefined) throw new Error('this simulation has ended');
    return call(handle, ...rest);
  }]));
  try {
    let cause;
    while (world.next()) cause = await runOnce(world, members, defaults ?? '', body);
    const report = world.report().trimEnd();
    if (report !== '') throw new SimulationFailed(report, cause === undefined ? {} : { cause });
    const summary = world.summary();
    if (summary === '') return;
    if (typeof test === 'object' && test.diagnostic) test.diagnostic(summary);
    else console.log(`${name}: ${summary}`);
  } finally {
    world.free();
    handle = undefined;
  }
}

exports.simulate = simulate;
exports.SimulationFailed = SimulationFailed;
