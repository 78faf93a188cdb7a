// The first `enterWith` of a process stays in its handler, also after an `await` or a `yield`.
// $STORAGE_MADE says when the program makes its storage.
const assert = require('node:assert/strict');
const { AsyncLocalStorage, executionAsyncId } = require('node:async_hooks');

const made = process.env.STORAGE_MADE ?? 'before the import';
let user = made.startsWith('before the import') ? new AsyncLocalStorage() : undefined;
const aspen = require('aspen');
const { directory, main, until } = require('./support.cjs');
if (made === 'after the import') user = new AsyncLocalStorage();
if (made === 'before the import and read') user.getStore();
const isKnownEarly = made === 'after the import' || made === 'before the import and read';

async function checkFirstUse(node) {
  let release = null;
  const released = new Promise((resolve) => (release = resolve));
  let waiting = 0;
  let entered = false;
  await node.serve('s', {
    async *login(name) {
      yield await node.kv.get('token');
      waiting++;
      await released;
      (user ??= new AsyncLocalStorage()).enterWith(name);
      entered = true;
      yield [user.getStore(), await node.kv.get('token').then(() => user.getStore())];
    },
    async anonymous() {
      waiting++;
      // A storage that aspen knows before the handlers start also keeps apart those that resume together.
      await (isKnownEarly ? released : until(() => entered));
      return user.getStore() ?? null;
    },
  });
  const parts = [];
  const login = (async () => {
    for await (const part of node.callStream('s.login', 'ada')) parts.push(part);
  })();
  await until(() => waiting === 1);
  const anonymous = node.call('s.anonymous');
  await until(() => waiting === 2);
  release();
  await login;
  assert.deepEqual([parts, await anonymous, user.getStore()], [[null, ['ada', 'ada']], null, undefined]);
}

// After an `await`, there is an async id only if Node.js follows promises.
async function checkNoHooks(node) {
  await node.serve('s', { id: async () => executionAsyncId(await null) });
  assert.equal(await node.call('s.id'), 0);
}

main(async () => {
  // Under later defaults, a service uses a storage of its own.
  const node = await aspen.open(directory(), { defaults: '0.3' });
  await (made === 'never' ? checkNoHooks : checkFirstUse)(node);
});
