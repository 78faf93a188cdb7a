// As queue_tally.py.
import { setTimeout as sleep } from 'node:timers/promises';
import * as aspen from 'aspen';

const node = await aspen.connect();
await node.queue('tally').work(async (item) => {
  console.log(String(item.id));
  await sleep(30);
  await node.kv.transact(async (txn) => {
    const entry = await txn.get(`tally/${item.key}`);
    txn.put(`tally/${item.key}`, `${entry?.value ?? ''}${item.data}`);
    txn.ack(item);
  });
}, { concurrency: 3, visibilityMs: 1000 });
