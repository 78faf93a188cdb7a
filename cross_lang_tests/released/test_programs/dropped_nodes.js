// A function founds a member, lets the process exit without it, and drops it. After a collection it is called again.
// 0.3: opened twice
// 0.4: IN_USE
const { setTimeout: sleep } = require('node:timers/promises');
const aspen = require('aspen');

require('node:v8').setFlagsFromString('--expose-gc');
const gc = require('node:vm').runInNewContext('gc');

async function write() {
  const node = await aspen.found({ dir: 'data', listen: '127.0.0.1:0' });
  await node.unref().kv.put('k', 'v');
}

async function main() {
  await write();
  let outcome;
  for (let i = 0; i < 20 && outcome !== 'opened twice'; i++) {
    gc();
    await sleep(100);
    outcome = await write().then(() => 'opened twice', (error) => error.code);
  }
  console.log(outcome);
}

main();
