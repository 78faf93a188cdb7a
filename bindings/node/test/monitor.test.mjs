import assert from 'node:assert/strict';
import test from 'node:test';

import * as aspen from 'aspen';
import { embedded, network, until } from './help.mjs';

test('health and metrics follow the members', async (t) => {
  const { nodes: [first, second] } = await network(t, 2);
  await until(async () => (await first.health()).state === 'healthy', 'health');
  await first.checkReady();
  assert.equal((await first.diagnose()).find(({ check }) => check === 'quorum').verdict, 'ok');
  assert.ok((await first.metrics()).includes(`aspen_up{node_id="${first.id.slice(0, 8)}",mode="member"} 1`));
  assert.ok((await first.metrics({ of: 'peers' })).includes(`aspen_up{node_id="${second.id.slice(0, 8)}"`));
  await second.close();
  const { state, problems } = await first.health({ timeoutMs: 2000 });
  assert.equal(state, 'unhealthy');
  assert.match(problems[0], /no quorum: 1 of 2/);
});

// The callback stays set: it must not keep this process alive.
test('the log reaches a callback', async (t) => {
  const records = [];
  const began = Date.now();
  aspen.logToCallback((record) => records.push(record));
  await embedded(t);
  const elected = () => records.find(({ message }) => message.includes('leads'));
  await until(elected, 'a log line');
  assert.equal(elected().level, 'info');
  assert.ok(elected().time >= began && elected().time <= Date.now());
  assert.throws(() => aspen.logToCallback(console.log, 'loud'), { code: 'INVALID_ARGUMENT' });
});
