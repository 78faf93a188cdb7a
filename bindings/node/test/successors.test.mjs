// A handle of a deleted daemon or group is refused by a later one of the same name.
import assert from 'node:assert/strict';
import test from 'node:test';

import { embedded, rejects } from './help.mjs';
import { Counter, collect, everywhere } from './peers.mjs';

const REFUSAL = { code: 'NOT_FOUND', message: /deleted and made again/ };

everywhere('every operation of an old daemon handle is refused', async (host, { daemons }) => {
  await host.daemons.register('counter', Counter);
  const [old, other] = [await daemons.spawn('counter', 'd'), await daemons.spawn('counter', 'other')];
  const byName = await daemons.get('d');
  await old.call('1');
  await (await host.daemons.get('d')).stop();
  await (await host.daemons.spawn('counter', 'd')).call('5');
  const rows = {
    call: ['1'], send: ['1'], subscribe: ['news'], migrate: [], info: [], statistics: [], snapshot: [],
    follow: ['news'], retry: [1n],
    snapshotToBlob: [], quarantined: [], discard: [1n], stop: [], exits: [], kill: [], resume: [],
    link: [other], unlink: [other], monitor: [other], demonitor: [other],
  };
  for (const [method, given] of Object.entries(rows)) await rejects(old[method](...given), REFUSAL);
  for (const method of ['link', 'unlink', 'monitor', 'demonitor']) await rejects(other[method](old), REFUSAL);
  await rejects(collect(old.snapshotParts()), REFUSAL);
  await rejects(daemons.forkGroup(old, 'forks', 1), REFUSAL);
  assert.equal(String(await byName.call('0')), '5');
});

everywhere('every operation of an old group handle is refused', async (host, { daemons }) => {
  await host.daemons.register('counter', Counter);
  const child = { kind: 'counter', name: '0' };
  const rows = {
    call: ['1'], send: ['1'], info: [], members: [], resize: [2], add: [child], remove: ['0'], resume: [], stop: [],
  };
  for (const make of [() => daemons.supervise('g', [child]), () => daemons.replicaGroup('counter', 'g', 1)]) {
    const [old, byName] = [await make(), await daemons.group('g')];
    await (await daemons.group('g')).stop();
    await make();
    for (const [method, given] of Object.entries(rows)) await rejects(old[method](...given), REFUSAL);
    await byName.stop();
  }
});

test("the handle of a scope's daemon is refused", async (t) => {
  const node = await embedded(t);
  await node.daemons.register('counter', Counter);
  const scope = await node.scope();
  const old = await scope.spawn('counter', 'd');
  await scope.close();
  await node.daemons.spawn('counter', 'd');
  await rejects(old.stop(), REFUSAL);
});
