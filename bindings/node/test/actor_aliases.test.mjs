// An object that a state holds twice is reported, unless it is immutable or a load makes it one object again.
import assert from 'node:assert/strict';
import test from 'node:test';

import { embedded, warnings } from './help.mjs';

class Cart {
  lines = [];
  index = {};
  run() {
    if (!this.index.tea) this.lines.push(this.index.tea = { count: 0 });
    this.index.tea.count++;
    return this.lines[0].count;
  }
}

const holding = (make, schema) => class {
  static schema = schema;
  run() { this.other = this.one = make(); }
};

const REPORTED = {
  'lines[0] and index.tea': Cart,
  'one.tags and other.tags': holding(() => Object.freeze({ tags: [] })),
  'one and other': holding(() => new Set(), { 'one?': (list) => new Set(list), 'other?': (list) => new Set(list) }),
  'lines[0] and index[0][1]': class {
    static schema = { index: (entries) => new Map(entries) };
    lines = [];
    index = new Map();
    run() { this.index.set('tea', this.lines[0] = {}); }
  },
};

const RIGHT = {
  frozen: holding(() => Object.freeze({ cents: 1 })),
  instant: holding(() => new Date(), { 'one?': 'instant', 'other?': 'instant' }),
  bytes: holding(() => Buffer.from('a'), { 'one?': 'bytes', 'other?': 'bytes' }),
  'rebuilt by the schema': class extends Cart {
    static schema = ({ lines }) => ({ lines, index: { tea: lines[0] } });
  },
  'rebuilt by restore()': class extends Cart {
    snapshot() { return JSON.stringify(this.lines); }
    restore(state) { [this.index.tea] = this.lines = JSON.parse(state); }
  },
};

test('aliases in a state', async (t) => {
  t.mock.method(console, 'error', () => {});
  const node = await embedded(t);
  let kinds = 0;
  async function thrice(Class, options) {
    const kind = `aliases${kinds++}`;
    await node.actors.register(kind, Class, options);
    const actor = node.actors.get(kind, 'a');
    return [await actor.run(), await actor.run(), await actor.run()];
  }

  for (const [places, Class] of Object.entries(REPORTED)) {
    await t.test(places, async (inner) => {
      const warned = warnings(inner);
      const isReport = (text) => text.includes(`${places} are one object`) && text.includes('refer to it by a key');
      await thrice(Class);
      assert.deepEqual(warned().map(isReport), [true]);
      await assert.rejects(thrice(Class, { lossyValues: 'refuse' }), ({ message }) => isReport(message));
    });
  }

  for (const [name, Class] of Object.entries(RIGHT)) {
    await t.test(name, async () => {
      const results = await thrice(Class, { lossyValues: 'refuse' });
      assert.deepEqual(results, Class.prototype instanceof Cart ? [1, 2, 3] : [null, null, null]);
    });
  }
});
