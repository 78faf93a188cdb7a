// Every handler sees the async context that registered it, and nothing that another handler has entered.
const assert = require('node:assert/strict');
const { AsyncLocalStorage } = require('node:async_hooks');
const aspen = require('aspen');
const { directory, main, resultOf, until } = require('./support.cjs');

const COUNT = 6;
const user = new AsyncLocalStorage();
const many = (work) => Promise.all(Array.from({ length: COUNT }, work));

// Each has `handle` called COUNT times.
const KINDS = {
  async request(node, name, handle) {
    await node.serve(name, { handle });
    await many(() => node.call(`${name}.handle`));
  },
  async item(node, name, handle) {
    await many(() => node.queue(name).put(''));
    await node.queue(name).work(handle);
  },
  async message(node, name, handle) {
    const app = new aspen.App();
    app.subscriber(name, handle);
    await app.start(node);
    await many(() => node.publish(name, ''));
  },
  async processed(node, name, handle) {
    const messages = await node.subscribe(name);
    await many(() => node.publish(name, ''));
    for (let i = 0; i < COUNT; i++) await node.process(await messages.next(), handle);
  },
  async job(node, name, handle) {
    await node.jobs.worker(name, handle);
    await many(() => resultOf(node, name));
  },
  async step(node, name, handle) {
    const flaky = () => handle().then(() => assert.equal(aspen.currentStep().attempt, COUNT));
    await node.jobs.workflow(name, (_, flow) => flow.step('s', flaky, { policy: { attemptsMax: COUNT, backoffMs: 1 } }));
    await resultOf(node, name);
  },
  async actor(node, name, handle) {
    await node.actors.register(name, class { handle() { return handle(); } });
    await many(() => node.actors.get(name, '1').handle());
  },
  async daemon(node, name, handle) {
    await node.daemons.register(name, class {
      process() { return handle(); }
      snapshot() { return ''; }
      restore() {}
    }, { version: 1 });
    const daemon = await node.daemons.spawn(name, name);
    await many(() => daemon.call(''));
  },
  async command(node, name, handle) {
    const machine = { apply: handle, query: () => '', save: () => '', load() {} };
    const group = await node.openGroup(BigInt(100 + name.length), machine, { found: true });
    await many(() => group.propose('x'));
  },
};

async function check(node, kind, expected) {
  const seen = [];
  await KINDS[kind](node, `${kind}-${expected}`, async () => {
    const [found, own] = [user.getStore(), {}];
    user.enterWith(own);
    await new Promise((resolve) => setImmediate(resolve));
    seen.push([kind, found, user.getStore() === own]);
    user.enterWith('late');
  });
  await until(() => seen.length >= COUNT);
  assert.deepEqual(seen, Array(COUNT).fill([kind, expected, true]));
}

// The process's first use of a storage, after an `await`.
async function checkFirstUse(node) {
  const first = new AsyncLocalStorage();
  await node.serve('first', { enter: async (name) => first.enterWith(await name), read: () => first.getStore() ?? null });
  await node.call('first.enter', 'ada');
  assert.equal(await node.call('first.read'), null);
}

main(async () => {
  const node = await aspen.found({ dir: directory(), listen: '127.0.0.1:0' });
  await checkFirstUse(node);
  for (const kind of Object.keys(KINDS)) {
    await check(node, kind, undefined);
    await user.run('outer', () => check(node, kind, 'outer'));
  }
});
