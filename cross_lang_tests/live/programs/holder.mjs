// As holder.py.
import { once } from 'node:events';
import { createInterface } from 'node:readline';

import * as aspen from 'aspen';

const name = process.argv[2];
const node = await aspen.connect();
const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
while (!(await lines.next()).done) {
  const held = await node.lock(name, { ttlMs: 2000 });
  const count = Number((await node.kv.get(name))?.value ?? 0);
  console.log(String(held.token));
  await lines.next();
  try {
    await node.kv.put(name, String(count + 1), { fence: held });
    console.log('written');
  } catch (error) {
    if (!(error instanceof aspen.AspenError && error.code === 'FENCED')) throw error;
    if (!held.lost) await once(held.signal, 'abort');
    console.log('fenced');
  }
  held.close();
}
await node.close();
