// What the generated actors do not show: stored forms, names, versions, and classes that must go on working.
import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import test from 'node:test';

import * as aspen from 'aspen';
import { z } from 'zod';
import { compile } from './actor_classes.mjs';
import { embedded } from './help.mjs';

// Stores any state, as a host in another language or of an earlier release would.
class Raw {
  text = '{}';
  set(state) { this.text = JSON.stringify(state); }
  snapshot() { return this.text; }
  restore(state) { this.text = String(state); }
}

const compiled = (source) => new Function(`${compile(source)}; return Cart;`)();

test('the state of actors', async (t) => {
  t.mock.method(console, 'error', () => {});
  const node = await embedded(t, { defaults: '0.4' });
  let kinds = 0;
  async function host(Class, state, options) {
    const kind = `kind${kinds++}`;
    if (state) {
      const raw = await node.actors.register(kind, Raw);
      await node.actors.call(kind, 'a', 'set', [state]);
      raw.close();
      await raw.closed;
    }
    await node.actors.register(kind, Class, options);
    return [node.actors.get(kind, 'a'), async () => JSON.parse((await node.actors.info(kind, 'a')).state)];
  }

  class Cart {
    coupon = 'WELCOME';
    redeem() { this.coupon = undefined; }
    read() { return String(this.coupon); }
  }
  const redeemed = { coupon: null, $aspenUnset: { coupon: 'undefined' } };

  await t.test('an unset field is null for older hosts, which may set it again', async () => {
    const [cart, stored] = await host(Cart);
    await cart.redeem();
    assert.deepEqual(await stored(), redeemed);
    assert.equal(await (await host(Cart, { ...redeemed, coupon: 'NEW' }))[0].read(), 'NEW');
    assert.equal(await (await host(Cart, {}))[0].read(), 'WELCOME');
  });

  await t.test('it stays unset on a host that lacks it, and after an upgrade', async () => {
    const [other, stored] = await host(class { count = 0; add() { this.count++; } }, redeemed);
    await other.add();
    assert.deepEqual(await stored(), { ...redeemed, count: 1 });
    const [next] = await host(class extends Cart { static upgrade = (state) => ({ ...state }); }, redeemed, { version: 1 });
    assert.equal(await next.read(), 'undefined');
    const [typed] = await host(class extends Cart { static schema = { 'coupon?': 'string' }; }, { coupon: null }, { version: 1 });
    assert.equal(await typed.read(), 'null');
  });

  await t.test("a schema's default does not return, and a strict schema refuses the call", async () => {
    const [cart] = await host(class {
      static schema = z.object({ coupon: z.string().default('WELCOME') });
      redeem() { delete this.coupon; }
      read() { return String(this.coupon); }
    }, {});
    await cart.redeem();
    assert.equal(await cart.read(), 'undefined');
    const [strict] = await host(class extends Cart { static schema = z.strictObject({ coupon: z.string().optional() }); });
    await assert.rejects(strict.redeem(), /field coupon .*use null/);
  });

  await t.test('a nested null that would load as absent is refused', async () => {
    const [cart] = await host(class {
      static schema = { offer: { 'coupon?': 'string' } };
      offer = { coupon: 'WELCOME' };
      clear() { this.offer.coupon = null; }
      unset() { this.offer.coupon = undefined; }
      read() { return String(this.offer.coupon); }
    });
    await assert.rejects(cart.clear(), /coupon.*null would be loaded as undefined/);
    assert.equal(await cart.read(), 'WELCOME');
    await cart.unset();
    assert.equal(await cart.read(), 'undefined');
  });

  await t.test('names match across languages, but not the keys of maps', async () => {
    const schemas = [
      { itemCount: 'integer', lines: [{ unitPrice: 'integer' }], prices: { '*': 'integer' } },
      z.object({ itemCount: z.int(), lines: z.array(z.object({ unitPrice: z.int() })).optional(), prices: z.record(z.string(), z.int()) }),
    ];
    for (const schema of schemas) {
      const [cart, stored] = await host(class {
        static schema = schema;
        addItem() { return ++this.itemCount + this.lines[0].unitPrice; }
      }, { item_count: 1, Lines: [{ unit_price: 10 }], prices: { item_count: 3 }, other: true });
      assert.deepEqual([await cart.add_item(), await cart.AddItem()], [12, 13]);
      assert.deepEqual(await stored(), { item_count: 3, Lines: [{ unitPrice: 10 }], prices: { item_count: 3 }, other: true });
    }
  });

  await t.test('members that match each other need their exact names', async () => {
    const [twins] = await host(class {
      a_b = 1;
      aB = 2;
      _name;
      get_all() { return [this.a_b, this.aB, this.name, this._name ?? null]; }
      getAll() { this.name = 'ada'; }
    }, { AB: 9, aB: 3 });
    await twins.getAll();
    assert.deepEqual(await twins.get_all(), [1, 3, 'ada', null]);
    await assert.rejects(twins.GetAll(), /no method/);
  });

  await t.test('a class that can never work is refused at registration', async () => {
    const secret = new WeakMap();
    const refused = [
      [/#count/, compiled('class Cart { #count = 0; add() { this.#count++; } }')],
      [/#count/, class { #count = 0; add() { const self = this; return ++self.#count; } }],
      [/WeakMap secret/, class { set count(value) { secret.set(this, value); } }],
      [/field items .*Map/, class { items = new Map(); }],
      [/field add is a function/, class { add = () => 1; }],
      [/field count could not be loaded/, class { count = 0; constructor() { Object.freeze(this); } }],
      [/base class/, class extends Map {}],
    ];
    for (const [message, Class] of refused) await assert.rejects(host(Class), message);
  });

  await t.test('a compiled #private field may be read, and a change fails the call', async () => {
    const [cart] = await host(compiled(`class Ledger { total = 0; }
      class Cart { #limit = 5; #log = console; #items = []; #ledger = new Ledger();
        #double() { return 2 * this.#limit; } read() { return this.#double(); }
        add() { this.#items.push(1); } pay() { this.#ledger.total++; } }`));
    assert.equal(await cart.read(), 10);
    await assert.rejects(cart.add(), /#items would not be saved/);
    await assert.rejects(cart.pay(), /#ledger would not be saved/);
    const map = new WeakMap();
    const put = (object, value) => map.set(object, value);
    const [minified] = await host(class { constructor() { put(this, 0); } add() { put(this, 1); } });
    await assert.rejects(minified.add(), /#private field/);
  });

  await t.test('services and constants are not stored', async () => {
    class Pool { queries = 0; }
    const pool = new Pool();
    class Shop extends EventEmitter {
      id = aspen.currentActor().id;
      counts = Object.create(null);
      [Symbol('pool')] = pool;
      constructor() {
        super();
        Object.defineProperty(this, 'pool', { value: pool });
      }
      add(name) {
        this.pool.queries++;
        return (this.counts[name] = (this.counts[name] ?? 0) + this.rates.tea);
      }
    }
    Shop.prototype.rates = { tea: 2 };
    const [shop, stored] = await host(Shop);
    assert.deepEqual([await shop.add('tea'), await shop.add('constructor'), pool.queries], [2, 2, 2]);
    assert.deepEqual(Object.keys(await stored()).filter((name) => !name.startsWith('_')), ['id', 'counts']);
  });
});
