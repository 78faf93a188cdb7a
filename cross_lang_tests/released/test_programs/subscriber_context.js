// A subscriber keeps the previous message in an AsyncLocalStorage.
// 0.3: none first
// 0.4: none none
const { AsyncLocalStorage } = require('node:async_hooks');
const { setTimeout: sleep } = require('node:timers/promises');
const aspen = require('aspen');

const [previous, seen] = [new AsyncLocalStorage(), []];

async function main() {
  const app = new aspen.App();
  app.subscriber('events', (message) => {
    seen.push(previous.getStore() ?? 'none');
    previous.enterWith(message.data.toString());
  });
  const node = await aspen.open('data');
  await app.start(node);
  for (const text of ['first', 'second']) await node.publish('events', text);
  while (seen.length < 2) await sleep(10);
  console.log(...seen);
  await app.stop();
  await node.close();
}

main();
