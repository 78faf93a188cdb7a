// Runs the programs that test_random_workflows.py generates. Usage: workflow_interpreter.mjs TICKET KIND
import fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import * as aspen from 'aspen';

/** @typedef {[string, ...any[]]} Program */

/** @type {(flow: aspen.Workflow, label: string) => void} */
function effect(flow, label) {
  const { key, attempt } = aspen.currentStep();
  fs.writeSync(1, `effect ${flow.id} ${label} ${key} ${attempt}\n`);
}

/** @type {Record<string, (flow: aspen.Workflow, ...args: any[]) => Promise<unknown>>} */
const FORMS = {
  step: (flow, label, ms) => flow.step('s', async () => {
    effect(flow, label);
    if (ms > 0) await sleep(ms);
    return label;
  }),
  async flaky(flow, label, failures) {
    try {
      return await flow.step('s', () => {
        effect(flow, label);
        if (aspen.currentStep().attempt <= failures) throw new Error('flaky');
        return label;
      }, { policy: { attemptsMax: 2, backoffMs: 1 } });
    } catch (error) {
      if (error instanceof aspen.StepError) return 'failed';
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
};

/** @type {(program: Program, flow: aspen.Workflow) => Promise<unknown>} */
const run = ([form, ...args], flow) => FORMS[form](flow, ...args);

const [ticket, kind] = process.argv.slice(2);
const node = await aspen.connect(ticket);
await node.jobs.workflow(kind, run, { strict: true, concurrency: 32, leaseMs: 2000 });
console.log('ready');
process.stdin.on('end', () => node.close()).resume();
