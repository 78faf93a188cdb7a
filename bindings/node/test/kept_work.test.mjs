import assert from 'node:assert/strict';
import test from 'node:test';

import * as aspen from 'aspen';
import { embedded, network, until, warnings } from './help.mjs';
import { client, collect, forever } from './peers.mjs';

test('a hung handler loses its item, whose dead letter holds its key', async (t) => {
  const queue = (await embedded(t)).queue('q', { attemptsMax: 2 });
  await queue.work(forever, { attemptTimeoutMs: 50, deadKeys: 'hold' });
  await queue.putMany(['a', 'b'], { key: 'k' });
  await until(async () => (await queue.info()).dead === 1, 'the dead letter');
  assert.equal((await queue.info()).blocked, 1);
});

test('an app of release 0.4 goes on retrying', async (t) => {
  warnings(t);
  const [node, app] = [await embedded(t), new aspen.App({ defaults: '0.4' })];
  const left = { item: 6, job: 4, told: 2 };
  const attempt = (what) => assert.equal(--left[what], 0);
  app.consumer('q', () => attempt('item'));
  app.job('j', () => attempt('job'));
  app.actor('a', class {
    start() { aspen.currentActor().tell('a', 'other', 'run'); }
    run() { attempt('told'); }
  });
  await app.start(node);
  await node.queue('q', { backoffMs: 1 }).put('a');
  await node.jobs.submit('j', null, { backoffMs: 1 });
  await node.actors.get('a', 'one').start();
  await until(() => left.item + left.job + left.told === 0, 'all attempts');
  await app.stop();
});

test('a failed job stays, and the schedule of a replaced ticket goes on without overlap', async (t) => {
  warnings(t);
  const { nodes: [admin] } = await network(t, 1);
  const ticket = await admin.ticket();
  await (await client(t, ticket)).jobs.schedule('tick', null, { everyMs: 100, overlap: 'skip' });
  await admin.revoke(ticket, { keepWork: true });
  await admin.jobs.worker('j', (good) => assert.ok(good), { failedRetentionMs: 3_600_000 });
  await admin.jobs.submitMany('j', [false, true], { attemptsMax: 1, retentionMs: 500 });
  const states = async (kind) => (await collect(admin.jobs.list({ kind }))).map(({ state }) => state).join();
  await until(async () => await states('j') === 'failed', 'the end of the retention');
  assert.equal(await states('tick'), 'ready');
  await admin.jobs.worker('tick', () => {});
  await until(async () => (await states('tick')).startsWith('succeeded,'), 'another tick');
});

class Order {
  static schema = { lines: [{ count: 'integer' }] };
  lines = [];

  edit() {
    this.lines = this.lines.slice(1).map((line) => ({ ...line, count: line.count + 1 }));
    return this.lines;
  }

  pass(id) { aspen.currentActor().tell('order', id, 'edit'); }
}

test('an older host keeps nested fields', async (t) => {
  const { actors } = await embedded(t);
  await actors.register('order', Order, { lossyValues: 'refuse' });
  await actors.get('order', 'a').edit();
  await actors.setState('order', 'a', { lines: [{ count: 1, tax: 1 }, { count: 2, tax: 2 }] });
  assert.deepEqual(await actors.get('order', 'a').edit(), [{ count: 3 }]);
  assert.deepEqual(JSON.parse((await actors.info('order', 'a')).state), { lines: [{ count: 3, tax: 2 }] });
});

test('a one-way call reaches another partition', async (t) => {
  const { nodes: [node] } = await network(t, 1);
  const shop = await node.partitions('shop', 2, { create: true });
  await shop.registerActors('clerk', Order);
  await shop.registerActors('order', Order, { strayCalls: 'route' });
  const away = [...'bcdefghij'].find((id) => shop.of(id) !== shop.of('a'));
  await shop.actor('clerk', 'a').pass(away);
  await until(async () => (await collect(shop.of(away).actors.list())).length === 1, 'the receiver');
});
