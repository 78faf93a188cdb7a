// States that would not load as they are: stored with one warning, or refused.
import assert from 'node:assert/strict';
import test from 'node:test';

import { z } from 'zod';
import { embedded, warnings } from './help.mjs';

const KEY = Symbol('field');
const hide = (actor, name, value) => Object.defineProperty(actor, name, { value, writable: true });

// Each makes a class from a Map that its actors share, and has the results of three calls.
const LOSSY = {
  private: [() => class { #field = 0; run() { const self = this; return ++self.#field; } }, [1, 1, 1]],
  symbol: [(shared) => class { [KEY] = shared; run(n) { return this[KEY].set(n, n).size; } }, [1, 2, 3]],
  cache: [(shared) => class {
    static schema = { 'other?': 'integer' };
    static { this.prototype.field = shared; }
    run(n) { return this.field.set(n, n).size; }
  }, [1, 2, 3]],
  scratch: [() => class {
    constructor() { hide(hide(this, 'field', null), 'count', 0); }
    run() { this.field = new Date(); return ++this.count; }
  }, [1, 2, 3]],
  closure: [() => class {
    constructor(kept = 0) { Object.defineProperty(this, 'field', { get: () => kept, set: (to) => { kept = to; } }); }
    run() { return ++this.field; }
  }, [1, 1, 1]],
  getters: [() => class { run(n) { this[`field${n}`] = { get total() { return n + 1; } }; return this.field0.total; } }, [1, 1, 1]],
  converted: [() => class {
    static schema = { field: (name) => name.toLowerCase(), seen: (list) => new Set(list) };
    field = '';
    seen = new Set();
    run(n) { return (this.field += 'A') + this.seen.add(n).size; }
  }, ['A1', 'aA2', 'aaA3']],
  removed: [() => class { field = new Set(); run(n) { const { size } = this.field.add(n); delete this.field; return size; } }, [1, 1, 1]],
  unset: [() => class {
    static schema = z.strictObject({ field: z.int().optional() });
    field = 1;
    run() { const { field } = this; this.field = undefined; return field; }
  }, [1, 1, 1]],
};

test('lossy states', async (t) => {
  t.mock.method(console, 'error', () => {});
  const node = await embedded(t, { defaults: '0.4' });
  let kinds = 0;
  async function thrice(Class, options) {
    const kind = `kind${kinds++}`;
    await node.actors.register(kind, Class, { lossyValues: 'warn', ...options });
    const actor = node.actors.get(kind, 'a');
    return [await actor.run(0), await actor.run(1), await actor.run(2)];
  }

  for (const [name, [define, results]] of Object.entries(LOSSY)) {
    await t.test(name, async (inner) => {
      const warned = warnings(inner);
      assert.deepEqual(await thrice(define(new Map())), results);
      await assert.rejects(thrice(define(new Map()), { lossyValues: 'refuse' }), /field/);
      assert.equal(warned().length, 1, warned().join('\n'));
    });
  }

  await t.test('what has no JSON form, or would never load, is always refused', async () => {
    for (const [schema, value] of [[undefined, new Date()], [undefined, NaN], [{}, new Map()], [{ total: 'integer' }, 'a']]) {
      await assert.rejects(thrice(class { static schema = schema; run() { this.total = value; } }), /total/);
    }
    await assert.rejects(thrice(class { #total = 0; run() { return ++this.#total; } }), /#total/);
  });

  await t.test('an undefined entry of a map is no loss', async () => {
    class Prices {
      static schema = { prices: { '*': 'integer' } };
      prices = {};
      run(n) { this.prices[n] = undefined; return Object.keys(this.prices).length; }
    }
    assert.deepEqual(await thrice(Prices, { lossyValues: 'refuse' }), [1, 1, 1]);
  });

  await t.test("with actorState 'fields', a field that is not enumerable is not stored", async () => {
    assert.deepEqual(await thrice(LOSSY.scratch[0](), { actorState: 'fields', lossyValues: 'refuse' }), [1, 1, 1]);
  });
});
