// Uses each main capability once. Several runs can share a cluster.
const assert = require('node:assert/strict');
const { resultOf } = require('./support.cjs');

class Cart {
  items = [];

  add(item) {
    this.items = structuredClone([...this.items, item]);
    return this.items.length;
  }
}

module.exports = async function useFeatures(node) {
  const name = `n${Math.random().toString(36).slice(2)}`;
  const watch = await node.kv.watch({ key: name });
  await node.kv.transact((tx) => tx.put(name, new TextEncoder().encode('v')));
  assert.equal((await watch.read()).events.length, 1);
  assert.equal(String((await node.kv.get(name)).value), 'v');
  await (await node.lock(`${name}-lock`)).release();

  const messages = await node.subscribe(name);
  await node.publish(name, 'news');
  assert.equal(String((await messages.next()).data), 'news');
  await node.serve(name, { double: (number) => 2 * number });
  assert.equal(await node.call(`${name}.double`, 2), 4);
  await node.queue(name).put('item');
  await (await node.queue(name).take()).ack();

  await node.jobs.workflow(name, async (number, flow) => (await flow.step('s', () => structuredClone([{ number }])))[0].number);
  assert.equal(await resultOf(node, name, 5), 5);
  await node.actors.register(name, Cart);
  for (const count of [1, 2]) assert.equal(await node.actors.get(name, '1').add({ tea: 1 }), count);

  await node.eventLog(name).append('');
  const fold = await node.eventLog(name).fold((state) => void state.count++, { count: 0 }, { checkpoint: name });
  assert.equal((await fold.state()).count, 1);
  await fold.checkpoint();
  assert.equal((await node.sql('select 6 * 7')).summary.rows, 1);
};
