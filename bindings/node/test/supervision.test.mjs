import assert from 'node:assert/strict';
import test from 'node:test';

import { rejects, until } from './help.mjs';
import { Counter, everywhere, pair } from './peers.mjs';

everywhere('a supervised crash restarts the child and cascades along a link', async (host, { daemons }) => {
  await host.daemons.register('counter', Counter);
  await assert.rejects(daemons.supervise('shop', [{ kind: 'counter', name: 'a', tag: 'x' }]), /not "tag"/);
  const shop = await daemons.supervise('shop', [{ kind: 'counter', name: 'a' }], { backoffMs: 1 });
  const [child, other] = [await daemons.get('shop/a'), await daemons.spawn('counter', 'other')];
  await other.link(child);
  const exits = await other.exits();
  await child.send('1');
  await rejects(child.call('x'), { code: 'REMOTE_ERROR' });
  assert.equal((await exits.next()).reason, 'linked');
  exits.close();
  assert.equal(String(await child.call('1')), '2');
  assert.match((await shop.members())[0].lastExit, /^error: SyntaxError/);
  assert.equal(String(await (await daemons.forkGroup(child, 'forks', 1)).call('1', { key: 'k' })), '3');
  await shop.stop();
  assert.deepEqual(await daemons.groups(), [{ name: 'forks', kind: 'fork', size: 1, failure: '' }]);
});

test('volatile replicas keep their state through a drain and both kinds of close', async (t) => {
  const [a, b] = await pair(t);
  const registration = await a.daemons.register('counter', Counter);
  await b.daemons.register('counter', Counter);
  const pool = await a.daemons.replicaGroup('counter', 'pool', 2, { volatile: true });
  const add = async () => String(await pool.call('1', { key: 'k' }));
  await add();
  const left = [];
  await a.daemons.drain(b.id, { progress: (host) => left.push(host.daemons) });
  assert.deepEqual([left, await add()], [[1, 0], '2']);
  await a.daemons.uncordon(b.id);
  registration.close();
  await until(async () => (await pool.members()).every(({ host }) => host === b.id), 'the move');
  assert.equal(await add(), '3');
  await a.daemons.register('counter', Counter);
  await b.close();
  assert.equal(await add(), '4');
});

everywhere('a tree of supervisors takes and drops children', async (host, { daemons }) => {
  await host.daemons.register('counter', Counter);
  const shop = await daemons.supervise('shop', [{ name: 'pool', children: [{ kind: 'counter', name: 'a' }] }]);
  await shop.add({ kind: 'counter', name: 'pool/b', shutdownMs: 5000 });
  await shop.remove('pool/a');
  const members = await shop.members();
  assert.deepEqual(
    members.map(({ name, phase }) => `${name} ${phase}`), ['shop/pool supervisor', 'shop/pool/b running']);
  await shop.stop();
  assert.deepEqual(await daemons.list(), []);
  await daemons.supervise('shop', [{ kind: 'counter', name: 'a' }]);
  await rejects(shop.remove('a'), { code: 'NOT_FOUND' });
});

everywhere('a scope ends its jobs and daemons', async (host, node) => {
  await host.daemons.register('counter', Counter);
  const scope = await node.scope();
  const job = await scope.submit('work', { size: 1 });
  assert.equal(String(await (await scope.spawn('counter', 'c1')).call('2')), '2');
  await scope.close();
  assert.equal((await job.info()).state, 'cancelled');
  assert.deepEqual(await node.daemons.list(), []);
});

everywhere('a scope ends its inner scopes and its groups', async (host, node) => {
  await host.daemons.register('counter', Counter);
  const outer = await node.scope();
  const inner = await outer.scope({ name: 'inner', deadlineMs: 3_600_000 });
  const job = await inner.submit('work');
  const groups = [
    await inner.forkGroup(await node.daemons.spawn('counter', 'parent'), 'a', 1),
    await outer.replicaGroup('counter', 'b', 2),
    await outer.standbyGroup('counter', 'c', 2),
    await outer.supervise('d', [{ kind: 'counter', name: 'x' }, { job: 'work', name: 'y' }]),
  ];
  for (const group of groups) assert.equal((await group.info()).kind, group.kind);
  await outer.close();
  assert.match((await job.info()).error, /the scope "inner" has ended/);
  assert.deepEqual(await node.daemons.groups(), []);
  await inner.close();

  const late = await node.scope({ name: 'late', deadlineMs: 1e-6 });
  await rejects(late.submit('work'), { code: 'DEADLINE_EXCEEDED' });
  await late.close();
});

everywhere('a supervisor restarts a failed job', async (host, { daemons }) => {
  const seen = [];
  await host.jobs.worker('stage', (payload) => assert.ok(seen.push(payload) > 1));
  await assert.rejects(daemons.supervise('line', [{ job: 'stage', name: 'a', where: 'x' }]), /not "where"/);
  const line = await daemons.supervise('line', [{ job: 'stage', name: 'a', payload: { n: 1 } }], { backoffMs: 1 });
  await until(async () => (await line.members())[0].lastExit === 'normal', 'the restart');
  await line.add({ job: 'stage', name: 'b', payload: Buffer.from('raw'), attemptsMax: 2, shutdownMs: 1000 });
  await until(async () => (await line.members())[1].lastExit === 'normal', 'the added job');
  assert.deepEqual(seen, [{ n: 1 }, { n: 1 }, Buffer.from('raw')]);
  assert.deepEqual((await line.members()).map(({ job }) => job), ['stage/2', 'stage/3']);
});

everywhere('an exit passes from a daemon through linked jobs', async (host, node) => {
  await host.daemons.register('counter', Counter);
  const daemon = await node.daemons.spawn('counter', 'c1');
  const [first, second, unlinked] = await node.jobs.submitMany('work', [1, 2, 3]);
  await daemon.link(first);
  await first.link(second);
  await first.link(unlinked);
  await unlinked.unlink(first);
  await daemon.kill('drill');
  await assert.rejects(second.result(), /its link to c1: killed: drill/);
  assert.equal((await unlinked.info()).state, 'ready');
});
