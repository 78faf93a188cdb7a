// The second stage: squares the numbers of the first. Its argument is the time for each, in milliseconds.
import { setTimeout as sleep } from 'node:timers/promises';
import * as aspen from 'aspen';

const pauseMs = Number(process.argv[2] ?? 500);
const node = await aspen.connect(undefined, { defaults: '0.5' });

/** @type {(payload: unknown, job: aspen.JobAttempt) => Promise<void>} */
async function square(_, { id, signal }) {
  console.log(id, 'started');
  const [source] = await (await node.daemons.group('pipeline')).members();
  const output = node.eventLog(id);
  for await (const { data } of node.eventLog(source.job).read({ follow: true, signal })) {
    if (data.length === 0) break;
    await output.append(String(Number(data) ** 2));
    await sleep(pauseMs, undefined, { signal });
  }
  await output.append('');
}

await node.jobs.worker('pipeline-square', square, { leaseMs: 3000 });
