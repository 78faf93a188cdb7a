// A step's value comes back as it was, or is refused.
import assert from 'node:assert/strict';
import test from 'node:test';

import * as aspen from 'aspen';
import { rejects, warnings } from './help.mjs';
import { inBothModes, start, waitsFor } from './workflows.mjs';

class Row {
  id = 7;
  at = new Date(0);
  link = new URL('https://example.org/');
  get label() { return `row ${this.id}`; }
  save() {}
}

class Rows extends Array {
  count = 1;
}

inBothModes('values that JSON lacks are kept', async (t) => {
  const values = [undefined, null, NaN, -Infinity, -0, 5n, 2n ** 70n, new Date(1), Buffer.from('a'), new Float32Array([1.5]),
    new (globalThis.Float16Array ?? Float64Array)([1.5]),
    new Map([[{ key: 1n }, new Set([new Date(2), undefined])]]), Object.assign(Object.create(null), { a: 1 }),
    { b: undefined, 2: [undefined, 'NaN'], a: new Uint8Array([1]), c: new ArrayBuffer(2), ['__proto__']: Buffer.alloc(0) },
    Array.from({ length: 20_000 }, (_, id) => ({ at: id % 3 ? new Date(id) : null }))];
  const { job } = await start(t, async (_, flow) => {
    const copies = await Promise.all(values.map((value) => flow.step('load', () => value)));
    assert.deepEqual(copies, values);
    assert.deepEqual(Object.keys(copies.at(-2)), Object.keys(values.at(-2)));
  }, { defaults: '0.4' });
  await job.result();
});

test('the history has plain JSON, and so has a step with a schema', async (t) => {
  const { job } = await start(t, async (_, flow) => {
    await flow.step('load', () => ({ at: new Date(0), stock: new Map([['tea', 2n]]), none: undefined }));
    return typeof await flow.step('load', () => new Date(0), { returns: 'any' });
  });
  assert.equal(await job.result(), 'string');
  assert.deepEqual((await job.history()).find(({ kind }) => kind === 'step').value,
    { at: '1970-01-01T00:00:00.000Z', stock: [['tea', 2]] });
});

inBothModes('an instance comes back as data, with one warning for each class', async (t) => {
  const warned = warnings(t);
  const link = 'https://example.org/';
  const { node, job } = await start(t, async (_, flow) => {
    const [row] = await flow.step('load', () => Rows.of(new Row(), new Row()));
    await flow.step('other', () => new Row());
    assert.deepEqual([row instanceof Row, row.label, structuredClone(row).at], [false, undefined, new Date(0)]);
    assert.deepEqual([`${row.link}`, row.link.toJSON(), row.link.length], [link, link, 20]);
    assert.deepEqual(aspen.tuple.pack([row.link]), aspen.tuple.pack([link]));
    await flow.step('save', () => node.kv.put(row.link, 'seen'));
    return [row, await flow.child('echo', row.link)];
  }, { kind: `rows${process.env.ASPEN_REPLAY_ALWAYS}`, defaults: '0.4', lossyValues: 'warn' });
  assert.deepEqual(await job.result(), [{ id: 7, at: '1970-01-01T00:00:00.000Z', link }, link]);
  assert.equal(String((await node.kv.get(link)).value), 'seen');
  assert.deepEqual(warned().map((text) => /step "load": (.*) would/.exec(text)[1]),
    ['the value: the Rows', 'field "[0]": the Row', 'field "[0].link": the URL']);
});

test('a value with too many types to record comes back as JSON', async (t) => {
  const warned = warnings(t);
  const { job } = await start(t, async (_, flow) => typeof (await flow.step('load', () => Array(70_000).fill(1n)))[0]);
  assert.equal(await job.result(), 'number');
  assert.match(warned().join(), /types take more than/);
});

for (const [what, part] of Object.entries({ instance: new Row(), URL: new URL('a:b'), function() {}, symbol: { [Symbol()]: 1 } })) {
  inBothModes(`a step that is refused for its ${what} runs once, and is compensated`, async (t) => {
    const effects = [];
    const { job } = await start(t, async (_, flow) => {
      const error = await flow.step('book', () => ({ id: effects.push('book'), part }), ({ id }) => effects.push(id))
        .catch((caught) => caught);
      await flow.sleep(1);
      throw error;
    }, { defaults: '0.4', submit: { attemptsMax: 3, backoffMs: 3_600_000 } });
    await rejects(job.result(), { message: /step "book": field "part"/ });
    assert.deepEqual(effects, ['book', 1]);
  });
}

for (const [first, next, types] of [
  [{ stepValues: 'json' }, { stepValues: 'typed' }, ['string', 'object']],
  [{ stepValues: 'typed' }, { stepValues: 'json' }, ['object', 'string']],
  [{ lossyValues: 'warn' }, { lossyValues: 'refuse' }, ['object', 'refused']],
  [{ defaults: '0.2' }, {}, ['string', 'string']],
]) {
  test(`a step that was recorded with ${JSON.stringify(first)} replays as it was delivered`, async (t) => {
    const load = (flow) => flow.step('load', () => new Row()).then(({ at }) => typeof at, () => 'refused');
    const handler = async (_, flow) => [await load(flow), await flow.wait('go').then(() => load(flow))];
    const { node, job, worker } = await start(t, handler, first);
    await waitsFor(job, 'go');
    await worker.drain();
    const app = new aspen.App({ defaults: '0.4' });
    app.workflow('flow', handler, next);
    await app.start(node);
    await job.signal('go');
    assert.deepEqual(await job.result(), types);
    await app.stop();
  });
}

test('a value that cannot be recorded fails the job, and names the field', async (t) => {
  const loop = {};
  Object.assign(loop, { a: loop, b: loop });
  const { job } = await start(t, async (_, flow) => {
    await assert.rejects(flow.step('load', () => loop), /circular/);
    await assert.rejects(flow.step('load', () => Array(70_000).fill(1n)), /types take more than/);
    await assert.rejects(flow.step('load', () => [new Error()]), /field "\[0\]": Error has no JSON form/);
    await flow.step('load', () => ({ run() {} }));
  }, { defaults: '0.4', submit: { attemptsMax: 3, backoffMs: 3_600_000 } });
  await rejects(job.result(), { message: /field "run": a function/ });
});
