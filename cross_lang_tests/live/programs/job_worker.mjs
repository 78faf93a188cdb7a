// As job_worker.py.
import fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import * as aspen from 'aspen';

const node = await aspen.connect();
await node.jobs.workflow('fragile', async (/** @type {number} */ steps, flow) => {
  let total = 0;
  for (let step = 0; step < steps; ++step) {
    let ran = false;
    total += await flow.step('add', () => {
      fs.writeSync(1, `step ${step}\n`);
      ran = true;
      return step;
    });
    if (ran) process.kill(process.pid, 'SIGKILL');
  }
  return total;
}, { leaseMs: 1000 });
await node.jobs.worker('square', async (/** @type {number} */ number, job) => {
  console.log(String(number));
  await sleep(10);
  return [number * number, job.attempt, 'node'];
}, { concurrency: 4, leaseMs: 1000 });
