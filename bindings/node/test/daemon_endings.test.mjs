// Version 1 counts euros in a process that ends. Version 2 counts cents, so it must restore a snapshot and replay nothing.
import assert from 'node:assert/strict';
import test from 'node:test';

import { directory, network, program } from './help.mjs';

class Euros {
  total = 0;
  process({ data }) { return String(this.total += Number(data)); }
  snapshot() { return String(this.total); }
  restore(state) { this.total = Number(state); }
}

class Cents extends Euros {
  restore(state) { this.total = Number(state) * (this.restoredVersion === 1 ? 100 : 1); }
}

const ENDINGS = {
  'exit after an await': { end: 'process.exit()', hosts: [1, 2] },
  'exit in a callback': { end: 'setTimeout(() => process.exit())' },
  'exit during a close': { end: 'node.close(); process.exit()' },
  'an empty event loop': { end: 'host.close()' },
  'the stop of an app': {
    start: `const app = new aspen.App({ store: process.env.ASPEN_TEST_STORE });
      app.daemon(kind, Kind, { version: 1 });
      await app.start(node)`,
    end: "await app.stop(); Kind.prototype.snapshot = () => 'too late'",
  },
  'async methods': {
    methods: `async process(event) { return super.process(event); }
      async snapshot() { return super.snapshot(); }
      async onControl() { await null; }`,
    end: "const self = await node.daemons.get(kind); for (let i = 0; i < 50; ++i) self.send('0'); process.exit()",
  },
  'a snapshot in parts': { methods: "*snapshotParts() { yield '0'; yield this.snapshot(); }", end: 'process.exit()' },
  'another daemon that hangs': {
    methods: "process(event) { return event.daemon === kind ? super.process(event) : new Promise(globalThis.hangs); }",
    end: `const other = await node.daemons.spawn(kind, kind + '-other');
      await new Promise((resolve) => { globalThis.hangs = () => resolve(); other.send(''); });
      process.exit()`,
    unsaved: true,
  },
};

async function check(node, ticket, kind, hosts, { methods = '', start, end, unsaved }) {
  const ended = program(`
    import * as aspen from 'aspen';
    const kind = '${kind}';
    class Kind extends ${Euros} { ${methods} }
    const node = await aspen.connect('${ticket}');
    ${start ?? 'const host = await node.daemons.register(kind, Kind, { version: 1 })'};
    while (!await node.kv.get(kind)) await new Promise((resolve) => setTimeout(resolve, 20));
    ${end};`);
  const account = await node.daemons.spawn(kind, kind, { wait: true, timeoutMs: 60_000 });
  await account.call('5');
  const deploy = () => node.daemons.register(kind, Cents, { version: 2 });
  if (hosts === 2) await deploy();
  await node.kv.put(kind, 'end');
  const result = await ended;
  assert.equal(result.code, 0, result.out);
  if (hosts === 1) await deploy();
  assert.equal(String(await account.call('25', { timeoutMs: 30_000 })), '525');
  assert.deepEqual(result.out.match(/(?<=daemon ").*(?=" was not saved)/g), unsaved ? [`${kind}-other`] : null);
}

test('an orderly end of a host leaves nothing to replay', { concurrency: true }, async (t) => {
  const { nodes: [node], ticket } = await network(t, 1);
  await Promise.all(Object.entries(ENDINGS).flatMap(([name, ending], row) => (ending.hosts ?? [1]).map((hosts) => (
    t.test(`${name}, ${hosts} hosts`, () => check(node, ticket, `account-${row}-${hosts}`, hosts, ending))))));
});

test('an exit inside a method is a crash, so it begins no hand-over', async (t) => {
  const { code, out } = await program(`
    import * as aspen from 'aspen';
    const { daemons } = await aspen.open('${directory(t)}/data');
    await daemons.register('k', class extends ${Euros} { async process() { await null; process.exit(3); } });
    await daemons.spawn('k', 'idle');
    await (await daemons.spawn('k', 'fatal')).call('');`);
  assert.equal(code, 3, out);
  assert.match(out, /"idle" was not saved.*"fatal" was not saved/s);
});
