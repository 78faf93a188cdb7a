import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as tick } from 'node:timers/promises';

import { embedded, rejects, until } from './help.mjs';

test('an unknown option warns once, and the call still works', async (t) => {
  const warnings = [];
  const listener = ({ message }) => warnings.push(message.split(';')[0]);
  process.on('warning', listener);
  t.after(() => process.off('warning', listener));
  const { kv } = await embedded(t);
  await kv.put('a', '1', { ttl: 5 });
  await kv.put('a', '2', { ttl: 5, timeoutMs: 60_000 });
  await kv.batch().put('b', '', { ttlMs: 5 }).apply();
  await kv.transact((tx) => tx.get('a'), { attempts: 2 });
  assert.equal(String((await kv.get('a', { stale: true })).value), '2');
  await tick();
  assert.deepEqual(warnings, ['kv.put: unknown option "ttl"', 'batch.put: unknown option "ttlMs"']);
});

test('put with ttlMs expires the key, and a refused put leaves no lease', async (t) => {
  const { kv } = await embedded(t);
  await assert.rejects(kv.put('a', '', { ttlMs: 1000, lease: 1n }), TypeError);
  await rejects(kv.put('', '', { ttlMs: 60_000 }), { code: 'INVALID_ARGUMENT' });
  assert.ok((await kv.leases().next()).done);
  await kv.put('a', 'old');
  assert.equal(String((await kv.put('a', 'new', { ttlMs: 1000, previous: true })).previous.value), 'old');
  await until(async () => (await kv.get('a')) === null, 'the key to expire');
});
