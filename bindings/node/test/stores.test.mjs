import assert from 'node:assert/strict';
import test from 'node:test';

import * as aspen from 'aspen';
import { embedded, rejects, until } from './help.mjs';
import { Counter, collect, fixture, pair } from './peers.mjs';

class Tally {
  total = 0;

  add(count) {
    return (this.total += count);
  }
}

test('the same names stay apart, and objects of two stores are not combined', async (t) => {
  const node = await embedded(t);
  await rejects(node.store('orders').kv.get('k'), { code: 'NOT_FOUND' });
  const [orders, users] = [await node.createStore('orders'), await node.createStore('users', { replicas: 1 })];
  assert.equal(node.store('orders'), orders);
  assert.equal(orders.publish, undefined);
  assert.deepEqual((await node.stores()).map(({ name, replicas }) => [name, replicas]), [['orders', 3], ['users', 1]]);
  for (const store of [orders, users]) {
    const revision = await store.kv.put('k', store.name);
    assert.ok(revision > 2n ** 47n);
    assert.equal((await store.kv.get('k', { revision })).modRevision, revision);
    const rows = await store.sql('select value, mod_revision from kv');
    assert.deepEqual(await rows.toArray(), [[store.name, Number(revision)]]);
  }
  assert.equal(await node.kv.get('k'), null);

  const [fence, lease, job] = [await orders.lock('l'), await orders.kv.grant(60_000), await orders.jobs.submit('kind')];
  await orders.kv.batch().enqueue(orders.queue('q'), 'x').apply({ fence });
  const item = await orders.queue('q').take();
  for (const call of [
    () => users.kv.put('k', 'v', { fence }),
    () => users.kv.put('k', 'v', { lease }),
    () => users.jobs.submit('kind', null, { after: [job] }),
    () => users.kv.transact((txn) => txn.ack(item)),
    async () => users.kv.batch().enqueue(orders.queue('q'), 'x'),
  ]) await rejects(call(), { code: 'INVALID_ARGUMENT', message: /store "orders", but the call is on the store "users"/ });

  await node.deleteStore('orders');
  assert.equal(await (await node.createStore('orders')).kv.get('k'), null);
  await rejects(orders.kv.get('k'), { code: 'NOT_FOUND' });
  await node.close();
  await rejects(users.kv.get('k'), { code: 'SHUTDOWN' });
});

test('jobs, daemons and actors run in their store, and move when their node closes', async (t) => {
  const [user, host] = await pair(t);
  const [orders, hosted] = [await user.createStore('orders'), host.store('orders')];
  const app = new aspen.App({ store: 'orders' });
  app.job('double', (number) => 2 * number);
  app.actor('tally', Tally);
  await app.start(host);
  await hosted.daemons.register('counter', Counter);
  assert.equal(await (await orders.jobs.submit('double', 4)).result(), 8);
  assert.equal(await orders.actors.get('tally', 'ada').add(2), 2);
  const visits = await orders.daemons.spawn('counter', 'visits');
  assert.equal(String(await visits.call('1')), '1');
  assert.deepEqual([await user.daemons.list(), await collect(user.actors.list())], [[], []]);

  await orders.daemons.register('counter', Counter);
  await app.stop();
  await host.close();
  assert.equal((await visits.info()).host, user.id);
  assert.equal(String(await visits.call('1')), '2');
});

test('partitions spread keys, a queue and actors', async (t) => {
  for (const { key, count, partition } of fixture('partition').valid) {
    assert.equal(aspen.partitionOf(Buffer.from(key, 'hex'), count), partition);
  }
  const node = await embedded(t);
  const parts = await node.partitions('p', 3, { create: true });
  await rejects(node.partitions('p', 2), { code: 'INVALID_ARGUMENT', message: /has 3 partitions, not 2/ });
  const keys = [...'abcdefghijkl'];
  await Promise.all(keys.flatMap((key) => [parts.of(key).kv.put(key, ''), parts.queue('q').put(key, { key })]));
  const scan = async (options) => (await collect(parts.range(options))).map(({ key }) => String(key));
  assert.deepEqual(await scan({ pageEntries: 2 }), keys);
  assert.deepEqual(await scan({ reverse: true, limit: 3 }), ['l', 'k', 'j']);

  const seen = [];
  const workers = await parts.queue('q').work((item) => seen.push(item.key));
  await until(() => seen.length === keys.length, 'all items');
  workers.close();
  assert.deepEqual(seen.sort(), keys);
  const hosts = await parts.registerActors('tally', Tally);
  assert.equal(await parts.actor('tally', 'a').add(2), 2);
  assert.equal((await parts.of('a').actors.info('tally', 'a')).id, 'a');
  hosts.close();

  await node.deleteStore('p-1');
  await rejects(parts.range().next(), { code: 'NOT_FOUND' });
});
