import assert from 'node:assert/strict';
import test from 'node:test';

import { embedded, until } from './help.mjs';

test('every write can be fenced', async (t) => {
  const node = await embedded(t);
  const fence = await node.lock('a');
  const writes = [
    () => node.kv.put('k', 'v', { fence }),
    () => node.kv.put('k', 'v', { fence, ttlMs: 600_000 }),
    () => node.kv.cas('k', 'v', { absent: true }, { fence }),
    () => node.kv.delete('k', { fence }),
    () => node.kv.deleteRange({ prefix: 'k' }, { fence }),
    () => node.kv.batch().put('k', 'v').apply({ fence }),
    () => node.kv.transact((txn) => txn.put('k', 'v'), { fence }),
  ];
  for (const write of writes) await write();
  await fence.release();
  for (const write of writes) await assert.rejects(write, { code: 'FENCED' });
  assert.equal(fence.lost, false);
  await assert.rejects(node.kv.put('k', 'v', { fence: null }), TypeError);
});

test('queue steps commit with the writes', async (t) => {
  const node = await embedded(t);
  const jobs = node.queue('jobs');
  await node.kv.batch().enqueue(jobs, 'first', { key: 'x' }).apply();
  const item = await jobs.take();
  await node.kv.transact((txn) => {
    txn.ack(item);
    txn.enqueue('jobs', `${item.data} ${item.key}`);
  });
  await assert.rejects(node.kv.batch().put('k', 'v').ack(item).apply(), { code: 'FENCED' });
  assert.equal(await node.kv.get('k'), null);
  assert.equal(String((await jobs.take()).data), 'first x');
});

test('locks and permits can be tried, aborted and lost', async (t) => {
  const node = await embedded(t);
  const held = await node.lock('a', { shared: true });
  assert.ok((await node.tryLock('a', { shared: true })).token > held.token);
  assert.equal(await node.tryLock(['b', 'a']), null);
  await assert.rejects(node.lock(['b', 'a'], { signal: AbortSignal.timeout(20) }), { code: 'CANCELLED' });
  await node.lock('b', { timeoutMs: 10_000 });
  await node.semaphore('pool', 2).acquire({ count: 2 });
  assert.equal(await node.semaphore('pool', 2).tryAcquire(), null);
  await node.close();
  await until(() => held.signal.aborted, 'the loss');
});

test('elections, barriers and numbers', async (t) => {
  const node = await embedded(t);
  const election = node.election('cron');
  assert.equal(await election.leader(), null);
  const leaders = await election.observe();
  for (const name of ['a', 'b']) {
    const leadership = await election.campaign(name);
    assert.deepEqual(await leaders.next(), { value: Buffer.from(name), token: leadership.token });
    await leadership.resign();
  }
  const parties = [await node.barrier('b', 2), await node.barrier('b', 2)];
  assert.deepEqual(await Promise.all(parties.map((party) => party.wait())), [1, 1]);
  await node.counter('n').set(2n ** 62n);
  assert.equal(await node.counter('n').add(-1), 2n ** 62n - 1n);
  await assert.rejects(node.sequence('n').next(), { code: 'WRONG_KIND' });
  const ids = node.sequence('ids', { block: 10 });
  assert.deepEqual([await ids.next(), await ids.reserve(5), await ids.next()], [1n, 11n, 2n]);
  const limiter = node.rateLimiter('r', 0.001, { burst: 2 });
  await limiter.acquire({ count: 2 });
  assert.equal(await limiter.tryAcquire(), false);
});
