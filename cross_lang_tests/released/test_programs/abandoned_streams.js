// With concurrencyMax 1, a second call arrives while a generator whose caller has gone is still at work.
// 0.3: at most 1 at once
// 0.4: at most 2 at once
const { setTimeout: sleep } = require('node:timers/promises');
const aspen = require('aspen');

async function main() {
  const node = await aspen.open('data');
  let [running, most] = [0, 0];
  await node.serve('gpu', {
    async *render() {
      most = Math.max(most, ++running);
      try {
        yield 'begun';
        await sleep(1000);
        yield 'done';
      } finally {
        running--;
      }
    },
  }, { concurrencyMax: 1, queueMax: 1 });
  for (let i = 0; i < 2; i++) {
    const stream = node.callStream('gpu.render');
    await stream.next();
    await sleep(100);
    await stream.return();
  }
  console.log(`at most ${most} at once`);
  await node.close();
}

main();
