// The package as a guest in a process. packaging/hosts/node runs the same programs in other runtimes.
import assert from 'node:assert/strict';
import test from 'node:test';

import * as aspen from 'aspen';
import { directory, embedded, network, program } from './help.mjs';

for (const name of ['collection', 'contexts', 'realms', 'second_load']) {
  test(`guest program: ${name}`, async (t) => {
    const env = { ...process.env, ASPEN_TICKET: (await network(t, 1)).ticket, TMPDIR: directory(t) };
    const ended = await program(`import './guest/${name}.cjs';`, { env, flags: ['--expose-gc'], timeoutMs: 120_000 });
    assert.deepEqual(ended, { code: 0, signal: null, out: 'ok\n' });
  });
}

for (const made of ['before the import', 'before the import and read', 'after the import', 'in a handler', 'never']) {
  test(`the first use of a storage that is made ${made}`, async (t) => {
    const env = { ...process.env, STORAGE_MADE: made, TMPDIR: directory(t) };
    assert.deepEqual(await program("import './guest/first_context.cjs';", { env }), { code: 0, signal: null, out: 'ok\n' });
  });
}

test('the methods of every namespace can be mocked', async (t) => {
  const node = await embedded(t);
  const methods = {
    kv: 'put', plugins: 'load', docs: 'list', registry: 'lookup', jobs: 'submit', actors: 'get', daemons: 'spawn',
    blobs: 'put', wasm: 'run', mesh: 'peers',
  };
  for (const [name, method] of Object.entries(methods)) {
    t.mock.method(node[name], method, () => name);
    assert.equal(node[name][method](), name);
  }
  t.mock.method(aspen.tuple, 'pack', () => 'packed');
  assert.equal(aspen.tuple.pack([]), 'packed');
});

for (const ending of ['', 'process.exit()', 'setTimeout(() => process.exit())']) {
  test(`an exit listener can publish: ${ending || 'a natural end'}`, { timeout: 60_000 }, async (t) => {
    const { nodes: [node], ticket } = await network(t, 1);
    const farewells = await node.subscribe('bye', { delivery: 'reliable' });
    const ended = await program(`
      const node = await (await import('aspen')).connect();
      process.on('exit', () => node.publish('bye', 'now'));
      ${ending}`, { env: { ...process.env, ASPEN_TICKET: ticket } });
    assert.deepEqual(ended, { code: 0, signal: null, out: '' });
    for await (const message of farewells) return assert.equal(`${message.data}`, 'now');
  });
}
