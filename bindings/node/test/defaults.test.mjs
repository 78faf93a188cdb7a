// Who chooses a program's defaults, and when a program that chooses none is warned.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import test from 'node:test';

import * as aspen from 'aspen';
import { embedded, program, warnings } from './help.mjs';
import { start } from './workflows.mjs';

const fixture = JSON.parse(fs.readFileSync(`${process.env.ASPEN_FIXTURES}/defaults.json`));
const { Rules } = createRequire(createRequire(import.meta.url).resolve('aspen'))('./base/defaults.js');

function setVariable(t, name, value) {
  const before = process.env[name];
  process.env[name] = value;
  t.after(() => (before === undefined ? delete process.env[name] : (process.env[name] = before)));
}

test('each release has the defaults of the fixture', () => {
  for (const { release, ...options } of [...fixture.releases, fixture.none]) {
    const rules = new Rules('test', {}, release);
    for (const [name, value] of Object.entries(options)) {
      assert.equal(rules.get(name.replace(/_(.)/g, (_, letter) => letter.toUpperCase())), value);
    }
  }
});

test('an unknown release or value is refused with the known ones', async (t) => {
  for (const defaults of [...fixture.unknown, 0.4, 'constructor']) {
    assert.throws(() => new aspen.App({ defaults }), /"0.2", "0.3", "0.4"/);
    await assert.rejects(embedded(t, { defaults }), /"0.2", "0.3", "0.4"/);
  }
  const node = await embedded(t);
  await assert.rejects(node.jobs.workflow('flow', () => {}, { onWait: 'stay' }), /onWait is "stay".*"unwind", "drop"/);
  await assert.rejects(node.actors.register('cart', class {}, { lossyValues: true }), /"warn", "refuse"/);
  setVariable(t, 'ASPEN_DEFAULTS', 'latest');
  await assert.rejects(embedded(t), /\$ASPEN_DEFAULTS is "latest"/);
});

for (const { refuses, ...given } of [
  { variable: ' ', refuses: false },
  { variable: ' 0.4\n', refuses: true },
  { variable: '0.4', node: '0.2', refuses: false },
  { node: '0.2', app: '0.4', refuses: true },
  { app: '0.4', option: 'warn', refuses: false },
]) {
  test(`the nearest choice decides in a named store: ${JSON.stringify(given)}`, async (t) => {
    t.mock.method(console, 'error', () => {});
    setVariable(t, 'ASPEN_DEFAULTS', given.variable ?? '');
    const node = await embedded(t, { defaults: given.node });
    await node.createStore('shop');
    const app = new aspen.App({ defaults: given.app, store: 'shop' });
    const lossy = { [Symbol('lost')]: 1 };
    app.actor('cart', class { add() { this.item = lossy; } }, { lossyValues: given.option });
    app.workflow('order', (_, flow) => flow.step('load', () => lossy), { lossyValues: given.option });
    await app.start(node);
    const job = await app.store.jobs.submit('order');
    const ends = await Promise.allSettled([app.store.actors.call('cart', 'ada', 'add'), job.result()]);
    assert.deepEqual(ends.map(({ status }) => status === 'rejected'), [refuses, refuses]);
    await app.stop();
  });
}

for (const [defaults, count] of [[undefined, 3], ['0.2', 0], ['0.3', 0]]) {
  test(`with the defaults ${defaults}, three conflicts give ${count} warnings`, async (t) => {
    const warned = warnings(t);
    const { node, job } = await start(t, aspen.typed('any', async (_, flow) => {
      try {
        for (const name of ['a', 'b']) await flow.step(name, () => new Date()).then(() => flow.sleep(50));
      } finally {
        flow.log('left');
      }
    }), { defaults, kind: `conflicts-${defaults}` });
    await job.result();
    setVariable(t, 'ASPEN_STORE', 'other');
    const app = new aspen.App();
    await app.start(node);
    assert.equal(app.store.name, defaults === '0.2' ? '' : 'other');
    await app.stop();
    assert.deepEqual(warned().map((text) => text.includes('ASPEN_DEFAULTS=0.2')), Array(count).fill(true));
  });
}

const simulator = new URL('../node_modules/aspen/bindings/node/build/simulation.node', import.meta.url);

test("a simulation's defaults last for its test", { skip: !fs.existsSync(simulator) }, async () => {
  const { out } = await program(`
    import { simulate } from 'aspen/simulation';
    await simulate('defaults', async (simulation) => {
      const { jobs } = await simulation.connect();
      const worker = await jobs.workflow('flow', async (_, flow) => typeof await flow.step('now', () => new Date()));
      console.log(await (await jobs.submit('flow')).result());
      worker.close();
    }, { defaults: '0.2', seeds: '1:none', members: 1 });
    console.log(process.env.ASPEN_DEFAULTS);`, { env: { ASPEN_DEFAULTS: '0.4' } });
  assert.match(out, /^(string\n)+0.4\n$/);
});
