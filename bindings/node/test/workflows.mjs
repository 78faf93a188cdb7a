// What the tests of workflows share.
import test from 'node:test';

import { embedded, until } from './help.mjs';

// Runs the test as it is, and again with workers that leave the function after every outcome.
export function inBothModes(name, body) {
  test(name, body);
  test(`${name} (always replaying)`, async (t) => {
    process.env.ASPEN_REPLAY_ALWAYS = '1';
    t.after(() => delete process.env.ASPEN_REPLAY_ALWAYS);
    await body(t);
  });
}

// Submits one job to a workflow, which may have children of the kind "echo".
export async function start(t, handler, { kind = 'flow', defaults, submit, ...options } = {}) {
  const node = await embedded(t, { defaults });
  const errors = t.mock.method(console, 'error', () => {});
  await node.jobs.worker('echo', (payload) => payload);
  const worker = await node.jobs.workflow(kind, handler, { strict: true, ...options });
  const job = await node.jobs.submit(kind, null, { attemptsMax: 1, ...submit });
  return { node, worker, job, logged: () => errors.mock.calls.map((call) => call.arguments[1]) };
}

export const waitsFor = (job, name) => until(async () => (await job.waits()).find((wait) => wait.name === name), name);
