// Runs the programs of random_workflows.py and random_failures.py. Usage: workflow_interpreter.mjs TICKET KIND
import fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import * as aspen from 'aspen';

/** @typedef {[string, ...any[]]} Program */

/** @type {(flow: aspen.Workflow, label: string) => void} */
function effect(flow, label) {
  const { key, attempt } = aspen.currentStep();
  fs.writeSync(1, `effect ${flow.id} ${label} ${key} ${attempt}\n`);
}

/** @type {(flow: aspen.Workflow, label: string, failures: number, options: aspen.StepOptions<string>) => Promise<string>} */
const failing = (flow, label, failures, options) => flow.step('s', () => {
  effect(flow, label);
  if (aspen.currentStep().attempt <= failures) throw new Error('flaky');
  return label;
}, options);

/** @type {Record<string, (flow: aspen.Workflow, ...args: any[]) => Promise<unknown>>} */
const FORMS = {
  step: (flow, label, ms) => flow.step('s', async () => {
    effect(flow, label);
    if (ms > 0) await sleep(ms);
    return label;
  }),
  async flaky(flow, label, failures) {
    try {
      return await FORMS.fails(flow, label, failures);
    } catch (error) {
      if (error instanceof aspen.StepError) return 'failed';
      throw error;
    }
  },
  fails: (flow, label, failures) => failing(flow, label, failures, { policy: { attemptsMax: 2, backoffMs: 1 } }),
  bare: (flow, label, failures) => failing(flow, label, failures, {}),
  undo: (flow, label) => failing(flow, label, 0, { compensate: (value) => effect(flow, `undo-${value}`) }),
  async try(flow, body, handler, raises, cleanup) {
    try {
      return await run(body, flow);
    } catch (error) {
      if (!(error instanceof aspen.StepError || error instanceof aspen.RemoteError)) throw error;
      const value = await run(handler, flow);
      if (raises) throw error;
      return ['caught', value];
    } finally {
      await run(cleanup, flow);
    }
  },
  async bug() {
    if (process.env.RELEASE === 'broken') throw new TypeError('region is undefined');
    return null;
  },
  async drain(flow, closes) {
    if (closes) await flow.closeSignals();
    const late = [];
    try {
      for (;;) late.push(await flow.wait('late', { timeoutMs: 0 }));
    } catch (error) {
      if (error instanceof aspen.AspenError && error.code === 'DEADLINE_EXCEEDED') return late;
      throw error;
    }
  },
  sleep: (flow, ms) => flow.sleep(ms).then(() => 'slept'),
  child: (flow, label) => flow.child('echo', label),
  signal: (flow, label) => flow.wait(label),
  call: (flow, label) => flow.actor('ledger', flow.id).add(label),
  async seq(flow, ...programs) {
    const values = [];
    for (const program of programs) values.push(await run(program, flow));
    return values;
  },
  all: (flow, ...programs) => Promise.all(programs.map((program) => run(program, flow))),
  async race(flow, label, ...programs) {
    const first = await Promise.race(programs.map(async (program, index) => [index, await run(program, flow)]));
    await FORMS.step(flow, `${label}=${first[0]}`, 0);
    return first;
  },
  async select(flow, label, ms) {
    const { name } = await flow.select({ signal: flow.signalOf(label), timer: flow.timer(ms) });
    await FORMS.step(flow, `${label}=${name}`, 0);
    return name;
  },
  async handler(flow, label, count) {
    /** @type {number[]} */
    const items = [];
    flow.on(label, async (item) => {
      await FORMS.step(flow, `${label}#${item}`, 1);
      return items.push(item);
    });
    await flow.condition(() => items.length >= count);
    return items;
  },
  async remind(flow, label, ms) {
    const slow = FORMS.step(flow, label, ms);
    const { name } = await flow.select({ step: slow, timer: flow.timer(1) });
    await FORMS.step(flow, `${label}=${name}`, 0);
    return slow;
  },
  until: (flow, ms) => flow.condition(() => false, { timeoutMs: ms }),
  async faulty(flow, label, isAwaited) {
    const branch = Promise.reject(new RangeError(label));
    await FORMS.step(flow, label, 0);
    if (isAwaited) await branch.catch(() => {});
    return label;
  },
};

/** @type {(program: Program, flow: aspen.Workflow) => Promise<unknown>} */
const run = ([form, ...args], flow) => FORMS[form](flow, ...args);

const [ticket, kind] = process.argv.slice(2);
const node = await aspen.connect(ticket);
await node.jobs.workflow(kind, run, { strict: true, concurrency: 32, leaseMs: 2000 });
console.log('ready');
process.stdin.on('end', () => node.close()).resume();
