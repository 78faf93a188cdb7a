import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import test from 'node:test';

import * as aspen from 'aspen';
import { closing, directory, network, program, rejects, until } from './help.mjs';
import { client, Counter, fixture, outcome } from './peers.mjs';

test('peers are found by tag, leave, and return with their key file', async (t) => {
  const { dir, nodes: [node], ticket } = await network(t, 1);
  const watch = await node.mesh.watch();
  const options = { tags: ['gpu'], keyFile: path.join(dir, 'key') };
  const worker = await client(t, ticket, options);
  assert.equal((await worker.mesh.peers()).length, 2);
  const found = await node.mesh.find({ tags: ['gpu'] });
  assert.deepEqual(found.map(({ id, state, tags, addresses }) => ({ id, state, tags, addresses })),
    [{ id: worker.id, state: 'alive', tags: ['gpu'], addresses: [worker.address] }]);
  await worker.close();
  for await (const peer of watch) if (peer.id === worker.id && peer.state === 'left') break;
  assert.deepEqual(await node.mesh.find({ tags: ['gpu'] }), []);
  assert.equal((await client(t, ticket, options)).id, worker.id);
  await assert.rejects(node.mesh.find({ tag: ['gpu'] }), /unknown option "tag"/);
  await assert.rejects(node.mesh.find({ tags: 'gpu' }), /array of strings/);
});

test('tags follow the fixtures', async (t) => {
  for (const { tag, error } of fixture('mesh').tags) {
    const node = await outcome(aspen.open(directory(t), { tags: [tag] }), error);
    if (node) assert.deepEqual((await closing(t, node).mesh.peers())[0].tags, [tag]);
  }
});

test("a ticket's prefix limits names", async (t) => {
  const { nodes: [node] } = await network(t, 1);
  const tenant = await client(t, await node.ticket({ roles: ['client'], prefix: 'app/' }));
  await tenant.publish('app/news', 'x');
  const denied = { code: 'PERMISSION_DENIED', message: /other/ };
  await rejects(tenant.publish('other', 'x'), denied);
  await rejects(tenant.call('other.method'), denied);
  await rejects(tenant.daemons.get('other'), denied);
});

test('a killed process fails its calls, and its daemon restarts elsewhere', async (t) => {
  const { nodes: [node], ticket } = await network(t, 1);
  const child = spawn(process.execPath, ['--expose-gc', '--input-type=module', '--eval', `
    import * as aspen from 'aspen';
    import { Counter, forever } from './peers.mjs';
    await aspen.connect(undefined, { listen: '127.0.0.1:0' }).then(async (node) => {
      await node.daemons.register('counter', Counter);
      await node.serve('child', { gc: () => gc(), async *hang() { yield 1; await forever(); } });
    });`,
  ], { cwd: new URL('.', import.meta.url), env: { ...process.env, ASPEN_TICKET: ticket }, stdio: ['ignore', 2, 2] });
  t.after(() => child.kill('SIGKILL'));
  await node.call('child.gc', null, { timeoutMs: 30_000 });  // the child has dropped all its handles
  const visits = await node.daemons.spawn('counter', 'visits');
  await visits.call('5');
  const { host } = await visits.info();
  await node.daemons.register('counter', Counter);
  const stream = node.callStream('child.hang');
  await stream.next();

  child.kill('SIGKILL');
  await once(child, 'exit');
  await rejects(stream.next(), { code: 'CONNECTION_LOST', applied: 'maybe' });
  assert.equal(String(await visits.call('1', { timeoutMs: 40_000 })), '6');
  await until(async () => (await node.mesh.peers()).find(({ id }) => id === host).state === 'failed', 'the failure');
});

for (const [ending, expected] of [
  ['await node.close()', { code: 0, signal: null }],
  ['service.close(); host.close(); stop.abort()', { code: 0, signal: null }],
  ['process.exit(3)', { code: 3, signal: null,
    out: 'aspen: daemon "d" was not saved at exit: a daemon\'s method had not finished; await node.close() before exiting\n' }],
  ["process.kill(process.pid, 'SIGINT')", { code: null, signal: 'SIGINT' }],
]) {
  test(`a program with hung handlers ends after ${ending}`, async (t) => {
    assert.deepEqual(await program(`
      import * as aspen from 'aspen';
      import { until } from './help.mjs';
      import { Counter, forever } from './peers.mjs';
      const node = await aspen.open(${JSON.stringify(directory(t))});
      let hung = 0;
      const hang = () => forever(++hung);
      const service = await node.serve('s', { hang });
      const host = await node.daemons.register('k', class extends Counter { process = hang; }, { version: 1 });
      const stop = new AbortController();
      const options = { signal: stop.signal, timeoutMs: 60_000 };
      Promise.allSettled([(await node.daemons.spawn('k', 'd')).call('1', options), node.call('s.hang', 1, options)]);
      await until(() => hung === 2, 'the handlers');
      ${ending}`), { out: '', ...expected });
  });
}
