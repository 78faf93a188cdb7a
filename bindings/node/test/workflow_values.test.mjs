// A step's value comes back as it was, or is refused.
import assert from 'node:assert/strict';
import test from 'node:test';
import { inspect } from 'node:util';

import { rejects } from './help.mjs';
import { inBothModes, start } from './workflows.mjs';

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

const lost = (what) => ({ name: 'TypeError', message: new RegExp(`step "load".*${what}.*return plain data.*returns`) });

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
  });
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

inBothModes('an instance keeps its data, and refuses the rest', async (t) => {
  const { job } = await start(t, async (_, flow) => {
    const first = await flow.step('first', () => Rows.of(new Row()));
    const rows = await flow.step('load', () => first);
    const [row] = rows.map((one) => one);
    const keys = [];
    for (const key in row) keys.push(key);
    assert.deepEqual([keys, row.id, row.at, row.other], [Object.keys({ ...row }), 7, new Date(0), undefined]);
    assert.equal(`${row.link}`, 'https://example.org/');
    assert.deepEqual([row.link.slice(0, 5), row.link.length], ['https', 20]);
    assert.match(inspect(row), /id: 7/);
    assert.throws(() => row.save(), lost('save of its Row'));
    assert.throws(() => row.label, lost('label'));
    assert.throws(() => 'save' in row, lost('save'));
    assert.throws(() => row instanceof Row, lost('class'));
    assert.throws(() => row.link.hostname, lost('hostname of its URL'));
    assert.throws(() => rows.count, lost('count of its Rows'));
    return [rows, await flow.child('echo', row.link)];
  });
  const link = 'https://example.org/';
  assert.deepEqual(await job.result(), [[{ id: 7, at: '1970-01-01T00:00:00.000Z', link }], link]);
});

test('a value that cannot be recorded fails the job, and names the field', async (t) => {
  const loop = {};
  Object.assign(loop, { a: loop, b: loop });
  const { job } = await start(t, async (_, flow) => {
    await assert.rejects(flow.step('load', () => loop), /circular/);
    await assert.rejects(flow.step('load', () => Array(70_000).fill(1n)), /types take more than/);
    await assert.rejects(flow.step('load', () => [new Error()]), /field "\[0\]": Error has no JSON form/);
    await flow.step('load', () => ({ run() {} }));
  }, { submit: { attemptsMax: 3, backoffMs: 3_600_000 } });
  await rejects(job.result(), { message: /field "run": a function/ });
});
