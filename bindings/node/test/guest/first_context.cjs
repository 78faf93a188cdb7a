// A storage that is entered once at the start keeps a later `enterWith` in its handler, also after an `await` or a `yield`.
const assert = require('node:assert/strict');
const { AsyncLocalStorage } = require('node:async_hooks');
const aspen = require('aspen');
const { directory, main, until } = require('./support.cjs');

const user = new AsyncLocalStorage();
user.enterWith(undefined);

main(async () => {
  // Under later defaults, a service uses a storage of its own.
  const node = await aspen.open(directory(), { defaults: '0.3' });
  let release = null;
  await node.serve('s', {
    async *login(name) {
      yield await node.kv.get('token');
      user.enterWith(name);
      yield user.getStore();
    },
    async anonymous() {
      await new Promise((resolve) => (release = resolve));
      return user.getStore() ?? null;
    },
  });
  const running = node.call('s.anonymous');
  await until(() => release);
  const parts = [];
  for await (const part of node.callStream('s.login', 'ada')) parts.push(part);
  release();
  assert.deepEqual([parts, await running, user.getStore()], [[null, 'ada'], null, undefined]);
});
