// What layers build on. The Python tests cover the engine's rules.
import assert from 'node:assert/strict';
import test from 'node:test';

import * as aspen from 'aspen';
import { embedded, rejects, marked } from './help.mjs';

test('pins in batches, permissions of callers, signatures and the registry by prefix', async (t) => {
  const node = await embedded(t);
  const digest = await node.blobs.put('pack', { pin: marked('default') });
  await node.kv.batch().pin(digest, 'a', { ttlMs: 60_000 }).pin(digest, 'b').unpin(digest).apply();
  await node.kv.transact((txn) => { txn.pin(digest, 'c'); txn.unpin(digest, 'b'); });
  assert.deepEqual((await node.blobs.stat(digest)).pins, ['a', 'c'].map(marked));

  await node.serve('s', { may: async (name, call) => (await call.permission(name)).allows('key') });
  assert.equal(await node.call('s.may', 'kv-read'), true);
  await rejects(node.call('s.may', 'read'), { code: 'REMOTE_ERROR' });

  const signature = await node.sign('app/1', 'data');
  assert.deepEqual(['app/1', 'app/2'].map((one) => aspen.verifySignature(node.id, one, 'data', signature)), [true, false]);

  const watch = await node.registry.watchPrefix('d');
  await node.registry.register('db', 'a:1');
  const endpoint = { address: 'a:1', metadata: {}, healthy: true, removed: false, service: 'db' };
  assert.deepEqual([await watch.next(), ...await node.registry.lookupPrefix('')], [endpoint, endpoint]);
});
