// Run by ../test_simulation.py, with the installed package.
import assert from 'node:assert/strict';
import crypto, { randomUUID } from 'node:crypto';
import { createServer } from 'node:net';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import * as aspen from 'aspen';
import { simulate } from 'aspen/simulation';

const DAY_MS = 86_400_000;
const once = { seeds: '1:none' };

class Tally {
  total = 0;
  async add(count) {
    await sleep(10 * Math.random());
    return (this.total += count);
  }
}

const app = new aspen.App();
app.actor('tally', Tally);
app.method('words.count', async (text) => {
  const held = await app.node.lock('words');
  try {
    await app.node.kv.put(`texts/${randomUUID()}`, text, { fence: held });
  } finally {
    await held.release();
  }
  return text.split(' ').length;
});
app.workflow('trip', async (ms, flow) => {
  await flow.step('flight', () => app.node.kv.transact((transaction) => transaction.put('flight', 'AF 1')));
  await flow.sleep(ms);
  return Date.now();
});
app.consumer('mail', (item) => app.node.publish('sent', item.data));

test('a seed gives one trace', async (t) => {
  const traces = new Map();
  await simulate(t, async (simulation) => {
    await simulation.start(app);
    await simulation.start(app);
    const client = await simulation.connect();
    const job = await client.jobs.submit('trip', 200, { attemptsMax: 100 });
    await simulation.faults('all', async () => {
      for (let number = 0; number < 3; ++number) {
        const calls = [client.call('words.count', 'a b'), client.actors.get('tally', 't').add(1), client.queue('mail').put('x')];
        simulation.note([(await Promise.allSettled(calls)).map(({ status }) => status), new Date().toISOString()]);
      }
    });
    await job.result();
    assert.equal(traces.get(simulation.seed) ?? simulation.trace, simulation.trace);
    traces.set(simulation.seed, simulation.trace);
  }, { seeds: process.env.SEEDS ?? '1..2' });
  assert.equal(new Set(traces.values()).size, traces.size);
  console.log('traces', JSON.stringify([...traces.values()]));
});

test('a workflow sleeps for 30 days', (t) => simulate(t, async (simulation) => {
  await simulation.start(app);
  const client = await simulation.connect();
  const began = Date.now();
  const job = await client.jobs.submit('trip', 30 * DAY_MS);
  await assert.rejects(job.result({ signal: AbortSignal.timeout(DAY_MS) }), { code: 'CANCELLED' });
  const late = await job.result() - began - 30 * DAY_MS;
  assert.ok(late >= 0 && late < 2000, `${late} ms late`);
}, once));

test('the branches of a workflow keep their values under faults', (t) => simulate(t, async (simulation) => {
  const branch = async (flow, ms) => {
    const { name } = await flow.select({ never: flow.signalOf('never'), due: flow.timer(ms) });
    return flow.step('work', () => sleep(500 * Math.random(), `${name} ${ms}`));
  };
  await simulation.start((node) => node.jobs.workflow('branches',
    (_, flow) => Promise.all([3000, 1, 200].map((ms) => branch(flow, ms))), { strict: true }));
  const job = await (await simulation.connect()).jobs.submit('branches', null, { attemptsMax: 100 });
  assert.deepEqual(await simulation.faults('all', () => job.result()), ['due 3000', 'due 1', 'due 200']);
}));

test('a crash runs no more code, and a pause holds it', (t) => simulate(t, async (simulation) => {
  const seen = [];
  const host = await simulation.start(async (node) => {
    try {
      for (;;) {
        seen.push('tick');
        await node.lock('kept');
      }
    } finally {
      seen.push('finally');
    }
  });
  await sleep(100); // until it has the lock
  const other = await simulation.start(() => void setInterval(() => seen.push('timer'), 1000));
  simulation.pause(other, 10_000);
  simulation.crash(host, Infinity);
  await sleep(9000);
  assert.deepEqual(seen, ['tick', 'tick']);
  await sleep(1100);
  simulation.restart(host);
  await sleep(100);
  assert.deepEqual(seen.slice(2, 4), ['timer', 'tick']);
  assert.equal(host.starts, 2);
}, once));

test('a failure is shrunk, and its command replays it', async (t) => {
  const body = async (simulation) => {
    const host = await simulation.start(() => {});
    await simulation.faults('all', () => sleep(5000));
    assert.equal(host.starts, 1, 'it was restarted');
  };
  const report = await simulate(t, body, { seeds: '1..50' }).then(() => '', (error) => error.message);
  assert.match(report, /random faults to 1\n.*program-1: crash/);
  const [, seeds] = /ASPEN_SIM_SEEDS=(\S+) node --test --test-name-pattern='\^a failure is shrunk/.exec(report);
  await assert.rejects(simulate(t, body, { seeds }), /it was restarted/);
});

test('all clocks and random sources follow the seed', (t) => simulate(t, async (simulation) => {
  const part = crypto.randomFillSync(new Uint32Array(4).subarray(1), 1, 1);
  assert.deepEqual([...part].map(Boolean), [false, true, false]);
  assert.equal(crypto.randomInt(5, 6), 5);
  const filled = await new Promise((resolve) => crypto.randomFill(Buffer.alloc(4), (_, bytes) => resolve(bytes)));
  simulation.note([...part, ...filled, ...crypto.getRandomValues(new Uint8Array(4)), crypto.randomInt(1e9), process.uptime()]);
  if (crypto.randomUUIDv7) {
    const id = crypto.randomUUIDv7();
    assert.match(id, /^\w{8}-\w{4}-7\w{3}-[89ab]\w{3}-\w{12}$/);
    assert.equal(parseInt(id.replace('-', '').slice(0, 12), 16), Date.now());
  }
  if (globalThis.Temporal) {
    assert.equal(globalThis.Temporal.Now.instant().epochMilliseconds, Date.now());
    assert.equal(String(globalThis.Temporal.Now.plainDateISO('UTC')), new Date().toISOString().slice(0, 10));
  }
  setInterval(assert.fail, 1)[Symbol.dispose]();
}, { seeds: 1 }));

let runs = 0;
for (const [text, body] of Object.entries({
  'leaked handles: subscription': (client) => client.subscribe('forgotten'),
  'leaked timers': () => void setInterval(() => {}, 1000),
  'background thread': () => readFile(new URL(import.meta.url)),
  'real socket': () => void createServer().listen(0, '127.0.0.1'),
  'does not replay': (client, simulation) => simulation.note(++runs),
  'nobody caught it': () => void Promise.reject(new Error('nobody caught it')),
  'stuck': () => new Promise(() => {}),
})) {
  test(`fails: ${text}`, (t) => assert.rejects(
    simulate(t, async (simulation) => body(await simulation.connect(), simulation), { seeds: 1 }), new RegExp(text)));
}
