// Members that are removed, and leadership that is handed on.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { test } from 'node:test';

import * as aspen from 'aspen';
import { closing, embedded, network, rejects, until } from './help.mjs';

const noticedMs = 3_000;  // after which a leader knows that a member is gone

test('members of three', { timeout: 120_000 }, async (t) => {
  const { nodes, ticket } = await network(t, 3);
  const client = closing(t, await aspen.connect(ticket));
  const leader = await until(async () => (await client.status()).leader, 'a leader');
  const chosen = nodes.find(({ id }) => id !== leader).id;
  assert.equal(await client.transferLeadership(chosen), chosen);
  assert.equal((await client.status()).leader, chosen);
  assert.equal(await client.transferLeadership(chosen), chosen);
  const anyone = await client.transferLeadership();
  assert.ok(nodes.some(({ id }) => id === anyone && id !== chosen), anyone);
  assert.equal((await client.status()).leader, anyone);
  await rejects(client.transferLeadership(client.id), { code: 'NOT_FOUND' });

  const [gone, alive] = nodes.filter(({ id }) => id !== anyone);
  await gone.close();
  await sleep(noticedMs);
  const begin = Date.now();
  const late = client.removeMember(alive.id, { timeoutMs: 1_000 });
  await rejects(late, { code: 'DEADLINE_EXCEEDED', message: /no majority/ });
  await rejects(client.transferLeadership(gone.id, { timeoutMs: 1_000 }), { code: 'DEADLINE_EXCEEDED' });
  assert.ok(Date.now() - begin < 6_000);
  const signal = AbortSignal.timeout(200);
  await rejects(client.removeMember(alive.id, { signal }), { code: 'CANCELLED' });
  assert.equal(await client.removeMember(gone.id), true);
  assert.equal(await client.removeMember(gone.id), false);
  const left = (await client.status()).members.map(({ nodeId }) => nodeId);
  assert.deepEqual(left.sort(), nodes.map(({ id }) => id).filter((id) => id !== gone.id).sort());
  await rejects(client.transferLeadership(gone.id), { code: 'NOT_FOUND' });
  await client.removeMember(alive.id);
  await until(async () => (await alive.status()).role === 'removed', 'the member to know');
  await client.kv.put('k', 'v');
});

test('the only member', { timeout: 60_000 }, async (t) => {
  const node = await embedded(t);
  await rejects(node.removeMember(node.id), { code: 'INVALID_ARGUMENT', message: /only voter/ });
  assert.equal(await node.transferLeadership(node.id), node.id);
  for (const wrong of ['', 'x', node.id.slice(1), `${node.id}a`]) {
    await rejects(node.removeMember(wrong), { code: 'INVALID_ARGUMENT' });
    await rejects(node.transferLeadership(wrong), { code: 'INVALID_ARGUMENT' });
  }
  for (const wrong of [null, 1, Buffer.from(node.id), `${node.id}\0`]) {
    await assert.rejects(node.removeMember(wrong), TypeError);
    await assert.rejects(node.transferLeadership(wrong), TypeError);
  }
  await assert.rejects(node.removeMember(), TypeError);
  await assert.rejects(node.removeMember(node.id, { timeoutMs: 0 }), RangeError);
  await rejects(node.transferLeadership(), { code: 'NOT_FOUND' });
  await node.kv.put('k', 'v');
});

test('a forced removal, and the recovery of a log', { timeout: 120_000 }, async (t) => {
  const { nodes, ticket } = await network(t, 3);
  const client = closing(t, await aspen.connect(ticket));
  const log = client.eventLog('pair');
  const [gone, survivor] = (await log.configure({ replicas: 2 })).nodes;
  await log.append('kept');
  await nodes.find(({ id }) => id === gone).close();
  await rejects(client.removeMember(gone), { code: 'INVALID_ARGUMENT', message: /pair/ });
  assert.equal(await client.removeMember(gone, { force: true }), true);
  const { source, end, survivors, voters } = await log.recover();
  assert.deepEqual([source, end, survivors, voters], [survivor, 1n, 1, 2]);
  assert.equal(await log.append('more'), 1n);
  await rejects(client.forgetGroup(7n), { code: 'NOT_FOUND' });
});

test('a store is recovered and resized', { timeout: 120_000 }, async (t) => {
  const { nodes, ticket } = await network(t, 3);
  const client = closing(t, await aspen.connect(ticket));
  const store = await client.createStore('pair', { replicas: 2 });
  await store.kv.put('k', 'v');
  const [{ nodes: [gone, survivor], bytes }] = JSON.parse(JSON.stringify(await client.placements()));
  assert.ok(bytes > 0);
  await nodes.find(({ id }) => id === gone).close();
  await client.removeMember(gone, { force: true });
  const { source, survivors, voters } = await client.recoverStore('pair');
  assert.deepEqual([source, survivors, voters], [survivor, 1, 2]);
  assert.ok(await store.kv.get('k'));
  await client.setStoreReplicas('pair', 1);
  assert.equal((await client.placements())[0].replicas, 1);
  await rejects(client.recoverGroup(7n), { code: 'NOT_FOUND' });
  assert.deepEqual(await client.placements({ kind: 'group' }), []);
});

test('a log is pinned and listed', async (t) => {
  const node = await embedded(t);
  await node.eventLog('orders').append('first');
  await node.moveReplicas('orders', { kind: 'log', to: [node.id] });
  const [{ name, nodes, pinnedNodes, pinnedLeader }] = await node.placements({ kind: 'log' });
  assert.deepEqual([name, nodes, pinnedNodes, pinnedLeader], ['orders', [node.id], [node.id], null]);
  await rejects(node.moveReplicas('orders', { unpin: true }), { code: 'NOT_FOUND' });
});
