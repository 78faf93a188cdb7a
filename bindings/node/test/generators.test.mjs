// A generator's body does not run when it is called, so no handler's work may count as done for it.
import assert from 'node:assert/strict';
import test from 'node:test';

import * as aspen from 'aspen';
import { embedded, network, until } from './help.mjs';

const GENERATORS = [function* () { yield 1; }, async function* () { yield 1; }];
const REFUSED = { name: 'TypeError', message: /a generator, whose body would never run/ };
const MACHINE = { apply() {}, query: () => '', save: () => '', load() {} };

class Idle {
  process() {}
  snapshot() { return ''; }
  restore() {}
}

test('a generator function is refused where it would never run', async (t) => {
  const [node] = (await network(t, 1)).nodes;
  const app = new aspen.App();
  const lease = await node.kv.grant(60_000);
  for (const generator of GENERATORS) {
    const uses = [
      () => node.queue('q').work(generator),
      () => node.queue('q').work(aspen.typed('any', generator)),
      () => node.jobs.worker('j', generator),
      () => node.jobs.workflow('w', generator),
      () => node.eventLog('l').fold(generator, {}),
      () => node.kv.transact(generator),
      () => node.kv.batch().transaction(generator),
      () => node.openGroup(7n, { ...MACHINE, apply: generator }, { found: true }),
      () => lease.keep(generator),
      () => aspen.logToCallback(generator),
      () => app.onStart(generator),
      () => app.onStop(generator),
      ...['job', 'workflow', 'consumer', 'subscriber'].map((kind) => () => app[kind]('name', generator)),
      ...['process', 'onExit', 'onControl', 'restore'].map((method) => () => {
        class Daemon extends Idle {}
        Daemon.prototype[method] = generator;
        return node.daemons.register('d', Daemon);
      }),
    ];
    for (const use of uses) await assert.rejects(async () => use(), REFUSED, String(use));
    app.method(`s.m${GENERATORS.indexOf(generator)}`, generator);
  }
  assert.deepEqual(app.handlers, ['method s.m0, method s.m1']);
});

test('an item fails if its handler returns a generator, but not for another iterator', async (t) => {
  t.mock.method(console, 'error', () => {});
  const queue = (await embedded(t)).queue('q', { attemptsMax: 1 });
  const results = [...GENERATORS, () => new Map().values(), () => ({ [Symbol.asyncIterator]() {} })];
  await queue.putMany(['0', '1', '2', '3']);
  await queue.work(async (item) => results[Number(item.data)]());
  await until(async () => {
    const { acked, dead } = await queue.info();
    return Number(acked) === 2 && Number(dead) === 2;
  }, 'the items');
  const dead = [];
  for await (const letter of queue.deadLetters()) dead.push(String(letter.data));
  assert.deepEqual(dead, ['0', '1']);
});

test('a subscriber and a compensation that return a generator fail', async (t) => {
  const log = t.mock.method(console, 'error', () => {});
  const logged = (text) => until(() => log.mock.calls.some((call) => call.arguments.join().includes(text)), text);
  const [node] = (await network(t, 1)).nodes;
  const app = new aspen.App();
  app.subscriber('news', () => GENERATORS[1]());
  app.workflow('order', async (_, flow) => {
    await flow.step('pay', () => 1, GENERATORS[1]);
    throw new aspen.PermanentError('sold out');
  });
  await app.start(node, { graceMs: 0 });
  await node.publish('news', '');
  await logged('the subscriber returned a generator');
  await node.jobs.submit('order', null);
  await logged('the compensation returned a generator');
  await app.stop();
});

test('a generator fails as a job, a step, a fold, a command, an event, or a method of an actor', async (t) => {
  t.mock.method(console, 'error', () => {});
  const [node] = (await network(t, 1)).nodes;
  const wrapped = () => GENERATORS[0]();
  const outcome = async (kind) => (await node.jobs.submit(kind, null, { attemptsMax: 1 })).result();

  await node.jobs.worker('job', wrapped);
  await assert.rejects(outcome('job'), /no JSON form/);
  await node.jobs.workflow('flow', async (_, flow) => void await flow.step('s', GENERATORS[1]));
  await assert.rejects(outcome('flow'), /no JSON form/);

  await node.eventLog('l').append('a');
  await assert.rejects((await node.eventLog('l').fold(wrapped, {})).state(), /returned a generator/);

  const group = await node.openGroup(7n, { ...MACHINE, apply: wrapped }, { found: true });
  await assert.rejects(group.propose('x'), /returned a generator/);

  await node.daemons.register('d', class extends Idle { process() { return wrapped(); } });
  await assert.rejects((await node.daemons.spawn('d', 'd')).call(''), /the result of process/);

  await node.actors.register('told', class { *run() { yield 1; } });
  await assert.rejects(node.actors.get('told', '1').run(), /no JSON form/);
  await node.actors.register('restored', class extends Idle { restore() { return wrapped(); } });
  await assert.rejects(node.actors.get('restored', '1').process(), /returned a generator/);
});
