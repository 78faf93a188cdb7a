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

test('with the defaults of 0.5, a slip cannot widen a write', async (t) => {
  const node = await embedded(t, { defaults: '0.5' });
  const { kv } = node;
  await kv.put('b', 'kept');
  for (const slip of [
    () => kv.deleteRange({ start: 'a', stop: 'b' }),
    () => kv.deleteRange({ prefix: '' }),
    () => kv.deleteRange({ start: '', end: '' }),
    () => kv.batch().deleteRange({ start: 'a', stop: 'b' }).apply(),
    () => kv.batch().deleteRange({ prefix: '' }).apply(),
    () => kv.transact((tx) => tx.deleteRange({ start: 'a', stop: 'b' })),
    () => kv.transact((tx) => tx.deleteRange({ prefix: '' })),
    () => kv.transact((tx) => tx.deleteRange({ start: 'a' }, { end: 'b' })),
    () => kv.transact((tx) => tx.delete('b', { fence: {} })),
    () => kv.deleteRange({ start: 'a', end: undefined }),
    () => kv.put('b', 'lost', { fence: undefined }),
    () => kv.put('b', 'lost', { fence: null }),
    () => kv.put('b', 'lost', { fenec: {} }),
    () => kv.delete('b', AbortSignal.abort()),
  ]) {
    await assert.rejects(async () => slip(), /unknown option|no bounds|fence|signal|undefined/, String(slip));
    assert.equal(String((await kv.get('b')).value), 'kept');
  }
  assert.equal(await kv.deleteRange({ start: '\0' }), 1);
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
