import assert from 'node:assert/strict';
import test from 'node:test';

import { embedded, rejects, until } from './help.mjs';
import { Counter } from './peers.mjs';

const inPhase = (daemon, phase) => until(async () => (await daemon.info()).phase === phase, phase);

test('a replay that differs waits for accept', async (t) => {
  const { daemons, admin } = await embedded(t);
  const replaying = [];
  let fee = 0;
  await rejects(daemons.spawn('account', 'a', { wait: true, timeoutMs: 100 }), { code: 'DEADLINE_EXCEEDED' });
  const spawning = daemons.spawn('account', 'a', { wait: true });
  await daemons.register('account', class extends Counter {
    process(event) {
      replaying.push(event.replaying);
      this.total -= fee;
      return super.process(event);
    }
  }, { version: 2 ** 32 - 1 });
  const account = await spawning;
  await account.call('10');
  const info = await account.info();
  assert.deepEqual([info.version, info.problem], [2 ** 32 - 1, null]);
  fee = 1;
  await admin.force('restart', { target: 'a' });
  await inPhase(account, 'diverged');
  assert.match((await account.info()).problem, /event 1/);
  await admin.force('accept', { target: 'a' });
  await inPhase(account, 'running');
  assert.equal(String(await account.call('10')), '18');
  assert.deepEqual([replaying[0], replaying[1], replaying.at(-1)], [false, true, false]);
});

test('the restored version is not a field', async (t) => {
  const { daemons } = await embedded(t);
  class Frozen {
    seen = [];
    constructor() { Object.freeze(this); }
    process() { return `${this.restoredVersion} ${this.snapshot()}`; }
    snapshot() { return JSON.stringify(this); }
    restore() { this.seen.push(this.restoredVersion); }
  }
  for (const version of [-1, 2 ** 32, 1.5, '2', 2n, null]) {
    await assert.rejects(daemons.register('k', Frozen, { version }), /version .*must be/);
    await assert.rejects(daemons.register('k', Frozen, { compatible: [version] }), /compatible version .*must be/);
  }
  const first = await daemons.register('k', Frozen, { version: 1 });
  const daemon = await daemons.spawn('k', 'd');
  assert.equal(String(await daemon.call('')), 'undefined {"seen":[]}');
  first.close();
  await daemons.register('k', Frozen, { version: 2, compatible: [1, 3] });
  assert.equal(String(await daemon.call('')), '1 {"seen":[1]}');
});

test('replays that call each other both end', async (t) => {
  const { daemons, admin } = await embedded(t);
  let replays = 0;
  await daemons.register('asking', class extends Counter {
    async process({ data, replaying }) {
      if (data.length === 0) return;
      if (replaying && ++replays < 2) await until(() => replays >= 2, 'the other replay');
      await (await daemons.get(String(data))).call('', { timeoutMs: 3_600_000 });
    }
  });
  const [a, b] = [await daemons.spawn('asking', 'a'), await daemons.spawn('asking', 'b')];
  await a.call('b');
  await b.call('a');
  for (const target of 'ab') await admin.force('restart', { target });
  await Promise.all([a.call(''), b.call('')]);
  assert.equal(replays, 2);
});
