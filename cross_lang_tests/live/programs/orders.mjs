// As orders.py.
import * as aspen from 'aspen';

const Order = /** @type {const} */ (
  { name: 'string', items: [{ count: 'integer', price: 'number' }], 'code?': 'bytes' });

const node = await aspen.connect();
const producer = await node.produce('orders', Order, { encoding: 'cbor' });
await producer.setSnapshot({ name: 'node ✓', items: [{ count: 2, price: 0.1 }], code: Buffer.from([0, 255]) });
const consumer = await node.consume('orders', Order);
await producer.waitForConsumers(3);
for await (const message of consumer) {
  try {
    const { name, items, code } = message.value;
    console.log(`${message.kind} ${name} ${items.length} ${code?.toString('hex') ?? ''}`);
  } catch (error) {
    console.log(/** @type {Error} */ (error).message);
  }
}
producer.close();
