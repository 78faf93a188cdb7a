// Whatever serves or waits survives the garbage collector, although the program has dropped it and its node.
const assert = require('node:assert/strict');
const aspen = require('aspen');
const { directory, main, resultOf, until } = require('./support.cjs');

const answers = (id) => (other) => other.inspect({ of: id });
const endsBy = (waiting, act) => (other) => Promise.all([waiting, act(other)]);

// Each starts something, and returns a check that does not refer to it.
const DROPPED = {
  async member() {
    const ticket = await (await aspen.found({ dir: directory(), listen: '127.0.0.1:0' })).unref().ticket();
    return async () => (await aspen.connect(ticket)).kv.put('k', 'v');
  },
  referenced: (node) => answers(node.ref().id),
  tagged: async () => answers((await aspen.connect(undefined, { tags: ['gpu'] })).id),
  async service(node) {
    await node.serve('s', { echo: (value) => value });
    return (other) => other.call('s.echo', 1);
  },
  async worker(node) {
    await node.jobs.worker('kind', () => 1);
    return (other) => resultOf(other, 'kind');
  },
  async lock(node) {
    await node.lock('held');
    return async (other) => assert.equal(await other.tryLock('held'), null);
  },
  async lease(node) {
    (await node.kv.grant(60_000)).keep();
    return answers(node.id);
  },
  async endpoint(node) {
    await node.registry.register('web', '127.0.0.1:1');
    return async (other) => assert.equal((await other.registry.lookup('web')).length, 1);
  },
  async scope(node) {
    const { id } = await (await node.scope()).submit('scoped', null);
    return async (other) => await other.jobs.worker('scoped', () => 1) && other.jobs.get(id).result();
  },
  async snapshot(node) {
    await (await node.produce('state', 'any')).setSnapshot(7);
    return async (other) => assert.equal((await (await other.consume('state', 'any')).next({ timeoutMs: 20_000 })).value, 7);
  },
  watch: async (node) => endsBy((await node.kv.watch({ key: 'w' })).read(), (other) => other.kv.put('w', '')),
  take: (node) => endsBy(node.queue('q').take(), (other) => other.queue('q').put('')),
  async subscription(node) {
    const waiting = (await node.subscribe('news')).next().then(assert.ok);
    return endsBy(waiting, (other) => until(async () => (await other.publishReport('news', '')).delivered));
  },
};

main(async () => {
  const checks = await Promise.all(Object.values(DROPPED).map(async (start) => start(await aspen.connect())));
  const dir = directory();
  await aspen.open(dir).then((node) => node.ref().unref().scope()).then((scope) => scope.close());
  await until(() => {  // this node serves nothing any more
    globalThis.gc();
    return aspen.open(dir).catch(() => false);
  });
  const other = await aspen.connect();
  for (const check of checks) await check(other);
});
