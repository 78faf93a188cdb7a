// Collections and the service registry.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { test } from 'node:test';

import { embedded, rejects } from './help.mjs';
import { collect } from './peers.mjs';

const texts = async (collection) => (await collect(collection.items())).map(String);

test('maps, sets and lists', async (t) => {
  const node = await embedded(t);
  const [map, set, list] = [node.map('m'), node.set('s'), node.list('l')];
  await map.update(new Map([['b', '2'], ['c', '3']]));
  await map.put('a', '');
  assert.deepEqual([await map.get('a', { local: true }), await map.get('z')], [Buffer.alloc(0), null]);
  assert.deepEqual([await map.compareAndSet('a', null, '1'), await map.compareAndSet('a', '', '1')], [false, true]);
  assert.deepEqual([await map.remove('c'), await map.size(), await texts(map)], [1, 2, ['a,1', 'b,2']]);
  assert.deepEqual([await set.add(['y', 'x']), await set.contains('x'), await texts(set)], [2, true, ['x', 'y']]);

  await list.append(['a', 'c']);
  const watch = await list.watch();
  await list.insert(-1, 'b');
  await list.set(0, 'A');
  assert.deepEqual([`${await list.pop()}`, `${await list.get(-1)}`, await texts(list)], ['c', 'b', ['A', 'b']]);
  const { kind, index, value } = await watch.next();
  assert.deepEqual([kind, index, `${value}`], ['insert', 1, 'b']);
  await rejects(node.set('l').add('x'), { code: 'WRONG_KIND' });
  await assert.rejects(list.get(0.5), TypeError);
  await assert.rejects(map.compareAndSet('a', '1'), TypeError);
  assert.equal(await list.clear(), 2);
});

test('cells and priority queues', async (t) => {
  const node = await embedded(t);
  const [cell, once, queue] = [node.cell('c'), node.once('o'), node.priorityQueue('q')];
  const waiting = once.wait();
  assert.deepEqual([await once.set('a'), await once.set('b'), `${await waiting}`], [true, false, 'a']);
  await cell.set('1');
  assert.deepEqual([await cell.compareAndSet('1', null), await cell.get()], [true, null]);
  await queue.push('high', 7);
  await queue.push('low', -(2n ** 63n), 'v');
  const items = await collect(queue.items());
  assert.deepEqual(items.map((item) => item.priority), [-(2n ** 63n), 7n]);
  assert.deepEqual([await queue.min(), await queue.max(), await queue.get('low')], [...items, items[0]]);
  assert.deepEqual([await queue.popMax(), await queue.popMin(), await queue.popMin()], [items[1], items[0], null]);
});

test('the registry', async (t) => {
  const { registry } = await embedded(t);
  await registry.register('db', 'a:1', { metadata: { zone: 'b' }, healthy: false, ttlMs: 60_000 });
  const endpoint = { address: 'a:1', metadata: { zone: 'b' }, healthy: false, removed: false };
  assert.deepEqual(await registry.lookup('db'), []);
  assert.deepEqual(await registry.lookup('db', { includeUnhealthy: true }), [endpoint]);
  const watch = await registry.watch('db');
  await registry.deregister('db', 'a:1');
  assert.deepEqual([await watch.next(), (await watch.next()).removed], [endpoint, true]);
});

test('a probe follows its endpoint, and bad ones are refused', async (t) => {
  const { registry } = await embedded(t);
  let status = 200;
  const server = createServer((_, response) => response.writeHead(status).end()).listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  const address = `127.0.0.1:${server.address().port}`;
  for (const [options, message] of [
    [{ probe: 'udp' }, /a probe is tcp, http/],
    [{ probe: 'http', probeIntervalMs: 10 }, /at least 100 ms/],
    [{ probeIntervalMs: 1000 }, /needs a probe/],
  ]) {
    await rejects(registry.register('web', address, options), { code: 'INVALID_ARGUMENT', message });
  }
  const watch = await registry.watch('web');
  await registry.register('web', address, { probe: 'http', probeIntervalMs: 100 });
  assert.equal((await watch.next()).healthy, true);
  status = 503;
  assert.deepEqual(await watch.next(), { address, metadata: {}, healthy: false, removed: false });
});
