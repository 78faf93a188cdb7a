import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';

import { directory } from './help.mjs';

const ROUNDS = Number(process.env.ASPEN_TERMINATIONS ?? 2);

// Each makes the addon read or build values of another kind. The long texts widen the window.
const CALLS = {
  errors: 'try { aspen.decode(Buffer.from("1"), () => { throw new Error(long); }); } catch {}',
  lists: 'node.subscribe("a", { group: long }).catch(() => {}); node.serve(long, { m() {} }).catch(() => {})',
  headers: 'await node.publish("a", long, { headers: Object.fromEntries(names.map((name) => [name, name])) }).catch(() => {})',
  results: 'await Promise.all(names.map((name) => node.kv.put(name, name))); for await (const _ of node.kv.range());',
};

for (const [name, call] of Object.entries(CALLS)) {
  test(`terminating a worker that is busy with ${name} ends only the worker`, async (t) => {
    const source = `
      const { parentPort, workerData } = require('node:worker_threads');
      const aspen = require(workerData.library);
      const long = 'café '.repeat(100000);
      const names = Array.from({ length: 30 }, (_, i) => 'name' + i);
      aspen.open(workerData.dir).then(async (node) => {
        parentPort.postMessage('busy');
        for (;;) { ${call} }
      });`;
    for (let round = 0; round < ROUNDS; round++) {
      const workerData = { library: createRequire(import.meta.url).resolve('aspen'), dir: `${directory(t)}/data` };
      const worker = new Worker(source, { eval: true, workerData });
      await once(worker, 'message');
      await sleep(1 + round % 7);
      assert.equal(await worker.terminate(), 1);
    }
  });
}
