import assert from 'node:assert/strict';
import test from 'node:test';

import { network } from './help.mjs';

test('a signed freeze is audited', async (t) => {
  const { nodes: [node] } = await network(t, 1);
  const { admin, id } = node;
  const { key, secret } = await admin.generateKey();
  await node.store('').admin.force('operators', { required: 1, keys: [key] });
  assert.deepEqual(await admin.operators(), { required: 1, keys: [key] });
  await assert.rejects(admin.force('freeze'), { code: 'PERMISSION_DENIED' });
  await assert.rejects(admin.force('freeze', { dryrun: true }), TypeError);
  const { request } = await admin.force('freeze', { durationMs: 60_000, dryRun: true });
  assert.equal((await admin.inspect(request)).arguments, 'for 60 s');
  assert.equal((await admin.submit(request, [await admin.sign(request, secret)])).applied, true);
  const { action, by, signers } = (await admin.audit()).at(-1);
  assert.deepEqual([action, by, signers], ['freeze', id, [key]]);
});
