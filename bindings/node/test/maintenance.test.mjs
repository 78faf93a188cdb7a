// Restores into a running cluster, and the upgrade hold.
import assert from 'node:assert/strict';
import path from 'node:path';
import { test } from 'node:test';

import { network, rejects } from './help.mjs';

test('a store is restored unless the backup omits it', { timeout: 120_000 }, async (t) => {
  const { dir, nodes: [node] } = await network(t, 1);
  const backup = path.join(dir, 'backup');
  await (await node.createStore('orders')).kv.put('k', 'v');
  await node.createStore('scratch');
  await assert.rejects(node.backup(backup, { omitStores: 'scratch' }), TypeError);
  await node.backup(backup, { omitStores: ['scratch'] });

  await rejects(node.storeRestore('orders', backup), { code: 'ALREADY_EXISTS' });
  await rejects(node.storeRestore('scratch', backup, { newName: 'other' }), { code: 'NOT_FOUND' });
  await assert.rejects(node.storeRestore('orders', backup, { as: 'copy' }), /unknown option "as"/);
  const { time, ...counts } = await node.storeRestore('orders', backup, { newName: 'copy' });
  assert.deepEqual(counts, { logs: 0, blobs: 0, omitted: [] });
  assert.ok(Math.abs(Date.now() - time.getTime()) < 600_000, String(time));
  assert.equal(String((await node.store('copy').kv.get('k')).value), 'v');
});

test('a log is restored', { timeout: 120_000 }, async (t) => {
  const { dir, nodes: [node] } = await network(t, 1);
  const backup = path.join(dir, 'backup');
  await node.eventLog('payments').append('first');
  await node.backup(backup);
  const second = await node.eventLog('payments').append('second');
  assert.equal((await node.eventLogRestore('payments', backup, { newName: 'copy' })).logs, 1);
  assert.equal(await node.eventLog('copy').append('second'), second);
});

test('an upgrade is held until it is finished', { timeout: 120_000 }, async (t) => {
  const { nodes: [node] } = await network(t, 1);
  await node.upgradeHold();
  assert.deepEqual(await node.upgradeStatus(), { held: true });
  await node.upgradeFinish();
  assert.deepEqual(await node.upgradeStatus(), { held: false });
});
