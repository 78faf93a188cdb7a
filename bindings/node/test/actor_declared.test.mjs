// With the 0.5 defaults, an actor's state is its declared fields.
import assert from 'node:assert/strict';
import test from 'node:test';

import * as aspen from 'aspen';

import { embedded } from './help.mjs';

async function quietNode(t, defaults = '0.5') {
  t.mock.method(console, 'error', () => {});
  return embedded(t, { defaults });
}

const stateOf = async (node, kind) => JSON.parse((await node.actors.info(kind, 'a')).state);

class Cart {
  items = [];
  count = 0;
  hits = aspen.transient(() => 0);
  index = aspen.transient(() => new Map());
  increase = aspen.transient(() => () => this.count++);

  async onLoad() {
    for (const item of this.items) this.index.set(item.sku, item);
  }

  add(sku) {
    if (this.index.has(sku)) this.index.get(sku).units++;
    else this.items.push({ sku, units: 1 });
    this.increase();
    return ++this.hits;
  }
}

test('transient fields are rebuilt by onLoad, and are not stored', async (t) => {
  const node = await quietNode(t);
  await node.actors.register('cart', Cart);
  const cart = node.actors.get('cart', 'a');
  assert.deepEqual([await cart.add('tea'), await cart.add('tea'), new Cart().add('tea')], [1, 1, 1]);
  assert.deepEqual(await stateOf(node, 'cart'), { items: [{ sku: 'tea', units: 2 }], count: 2 });
  await assert.rejects(cart.onLoad(), /onLoad/);
});

test('older defaults refuse transient, and onLoad is an ordinary method there', async (t) => {
  const node = await quietNode(t, '0.4');
  await assert.rejects(node.actors.register('cart', Cart), /0\.5 defaults/);
  await node.actors.register('plain', class { loads = 0; onLoad() { return ++this.loads; } });
  assert.equal(await node.actors.call('plain', 'a', 'onLoad'), 1);
});

test('stored values win, new fields get their default, and undeclared ones are kept', async (t) => {
  const node = await quietNode(t);
  await node.actors.register('user', class {
    static schema = { userName: 'string', since: 'instant', address: { city: 'string' }, 'coupon?': 'string' };
    userName = 'nobody';
    since = new Date(0);
    address = { city: '' };
    coupon = 'WELCOME';
    move(city) {
      this.address.city = city;
      return [this.userName, this.since.getTime(), this.coupon === undefined];
    }
  });
  const known = { user_name: 'ada', extra: [1], coupon: null, $aspenUnset: { coupon: 'undefined' } };
  await node.actors.call('user', 'a', 'move', ['Oslo']);
  await node.actors.setState('user', 'a', { ...known, address: { city: 'Oslo', zip: 1 } });
  assert.deepEqual(await node.actors.call('user', 'a', 'move', ['Rome']), ['ada', 0, true]);
  const { since, ...rest } = await stateOf(node, 'user');
  assert.deepEqual([Date.parse(since), rest], [0, { ...known, address: { city: 'Rome', zip: 1 } }]);
});

test('other state is refused by name, and the call stores nothing', async (t) => {
  const node = await quietNode(t);
  class Money { cents = 0; }
  const refused = [
    [class { run() { this.cache = 1; } }, /cache is not declared; .*aspen\.transient/],
    [class { #count = 0; run() { return ++this.#count; } }, /#count.*use a public field/],
    [class { total = 0; onLoad() { this.total++; } run() {} }, /onLoad\(\) has changed total/],
    [class { one = []; two = null; run() { this.two = this.one; } }, /one and two are one object/],
    [class { at = null; run() { this.at = new Date(); } }, /the field at .*static schema/],
    [class { static schema = { price: () => new Money() }; price = new Money(); run() {} }, /price.*toJSON/],
  ];
  for (const [index, [Class, message]] of refused.entries()) {
    await node.actors.register(`kind${index}`, Class);
    await assert.rejects(node.actors.call(`kind${index}`, 'a', 'run'), message);
    assert.equal(await node.actors.info(`kind${index}`, 'a').then(({ stateBytes }) => stateBytes, () => 0), 0);
  }
  await assert.rejects(node.actors.register('arrow', class { next = () => 1; }), /next is a function/);
  await assert.rejects(node.actors.register('map', class { index = new Map(); }), /index .*aspen\.transient/);
  await assert.rejects(node.actors.register('nested', class { all = [aspen.transient(() => 1)]; }), /initial value of a field/);
});

test('a class with its own format keeps #private fields, and onLoad follows restore', async (t) => {
  const node = await quietNode(t);
  await node.actors.register('own', class {
    #count = 0;
    #double = 0;
    snapshot() { return String(this.#count); }
    restore(state) { this.#count = Number(state); }
    onLoad() { this.#double = 2 * this.#count; }
    add() { return [++this.#count, this.#double]; }
  });
  await node.actors.call('own', 'a', 'add');
  assert.deepEqual(await node.actors.call('own', 'a', 'add'), [2, 2]);
});
