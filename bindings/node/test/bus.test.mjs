import assert from 'node:assert/strict';
import test from 'node:test';

import { embedded, rejects } from './help.mjs';
import { fixture } from './peers.mjs';

test('filters follow the fixtures', async (t) => {
  const { events, valid, invalid } = fixture('bus');
  const bus = await (await embedded(t)).bus('b');
  await bus.emitBatch(events.map((event) => Buffer.from(event)));
  await bus.flush();
  for (const { filter, matches } of valid) {
    assert.deepEqual((await bus.poll({ filter })).events.map(({ offset }) => offset), matches, filter);
  }
  for (const { filter, reason } of invalid) await assert.rejects(bus.poll({ filter }), new RegExp(reason));
});

test('emits that wait for space keep their order, and a subscription resumes at a cursor', async (t) => {
  const bus = await (await embedded(t)).bus('b', { shards: 2, bufferBytes: 200 });
  const sent = [...Array(50).keys()].map((n) => ({ n }));
  await Promise.all([...sent.map((event) => bus.emit(event, { key: 'k' })), bus.flush()]);
  const { events, cursor, more } = await bus.poll({ limit: 40 });
  assert.deepEqual([events.map(({ value }) => value), more], [sent.slice(0, 40), true]);
  const subscription = await bus.subscribe({ cursor, filter: { n: { $in: [1, 45] } } });
  assert.deepEqual((await subscription.next()).value, { n: 45 });
  assert.equal((await bus.statistics()).stored, 50);
  await assert.rejects(bus.emit(undefined), TypeError);
  const waiting = subscription.next();
  bus.close();
  assert.equal(await waiting, null);
  await rejects(bus.flush(), { code: 'CANCELLED' });
});
