import assert from 'node:assert/strict';
import test from 'node:test';

import * as aspen from 'aspen';
import { closing, directory, network, rejects } from './help.mjs';
import { client, Counter, fixture } from './peers.mjs';

test('predicates follow the fixtures', async (t) => {
  const { tags, capabilities, valid, invalid } = fixture('predicate');
  const node = closing(t, await aspen.open(directory(t), { tags, capabilities }));
  for (const { where, reason } of valid) {
    assert.deepEqual(await node.mesh.explain({ where }), [{ id: node.id, matches: !reason, reason }]);
    assert.equal((await node.mesh.find({ where })).length, reason ? 0 : 1);
  }
  for (const { where, error, position } of invalid) {
    await rejects(node.mesh.find({ where }), { code: error, message: new RegExp(`position ${position}:`) });
  }
  await assert.rejects(node.mesh.setCapabilities({ load: NaN }), TypeError);
});

test('predicates, fixed tags and subnets reach the engine', async (t) => {
  const { nodes: [node] } = await network(t, 1);
  const ticket = await node.ticket({ tags: ['+region=eu'] });
  assert.deepEqual(aspen.inspectTicket(ticket).tags, ['+region=eu']);
  await rejects(aspen.connect(ticket, { tags: ['gpu'] }), { code: 'PERMISSION_DENIED' });
  const worker = await client(t, ticket);
  await worker.mesh.setCapabilities({ gpu: { count: 2 } });
  assert.equal((await node.mesh.best({ where: 'gpu' })).capabilities['gpu.count'], 2);
  assert.equal(await node.mesh.best({ where: 'gpu', region: 'us' }), null);

  for (const one of [node, worker]) {
    await one.serve('who', { id: () => one.id });
    await one.daemons.register('counter', Counter);
  }
  for (let i = 0; i < 2; ++i) assert.equal(await node.call('who.id', null, { where: 'gpu' }), worker.id);
  const nowhere = { code: 'NOT_FOUND', message: /tpu is not set/ };
  await rejects(node.daemons.spawn('counter', 'a', { where: 'tpu' }), nowhere);
  await rejects(node.daemons.replicaGroup('counter', 'b', 1, { where: 'tpu' }), nowhere);
  await rejects(node.daemons.supervise('c', [{ kind: 'counter', name: 'a', where: 'tpu' }]), nowhere);

  await node.mesh.setSubnetRules(['region=eu:1']);
  assert.deepEqual(await node.mesh.subnetRules(), ['region=eu:1']);
  assert.equal((await node.mesh.subnets()).get(worker.id), '1.0.0.0');
  await worker.subscribe('news');
  await node.setChannelPolicy('news', { visibility: 'subnet_local' });
  assert.equal((await node.channelPolicies())[0].visibility, 'subnet_local');
  assert.equal((await node.publishReport('news', 'x')).delivered, 0);
  await node.setChannelPolicy('news', { visibility: 'exported', exportTo: ['1'], subscribeWhere: 'gpu' });
  assert.equal((await node.publishReport('news', 'x')).delivered, 1);
});
