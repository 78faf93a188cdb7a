import assert from 'node:assert/strict';
import test from 'node:test';

import * as aspen from 'aspen';
import { embedded, rejects, until } from './help.mjs';
import { Counter, everywhere, forever, pair } from './peers.mjs';

everywhere('a daemon takes calls, sends and messages in order', async (host, user) => {
  const events = [];
  await host.daemons.register('counter', class extends Counter {
    async process(event) {
      events.push(event);
      await host.kv.get('k');
      return super.process(event);
    }
  });
  (await user.daemons.spawn('counter', 'visits')).close();
  const visits = await user.daemons.get('visits');
  const [, ...replies] = await Promise.all([visits.send('1'), visits.call('2'), visits.call('3')]);
  assert.deepEqual(replies.map(String), ['3', '6']);
  assert.deepEqual({ ...events[0] },
    { ...events[0], daemon: 'visits', data: Buffer.from('1'), channel: null, position: 1n, missed: 0 });
  await visits.subscribe('pages/>');
  await user.publish('pages/home', '4');
  assert.equal((await until(() => events[3], 'the message')).channel, 'pages/home');
  await rejects(visits.call('x'), { name: 'RemoteError', message: /SyntaxError: / });
  assert.equal(String(await visits.call('0')), '10');
  assert.deepEqual(await user.daemons.list(),
    [{ ...await visits.info(), name: 'visits', kind: 'counter', host: host.id, subscriptions: ['pages/>'] }]);
  await visits.stop();
  await rejects(user.daemons.get('visits'), { code: 'NOT_FOUND', message: /visits/ });
});

test('a daemon migrates under load, and stays if restore throws', async (t) => {
  const [a, b] = await pair(t);
  await a.daemons.register('counter', Counter);
  const broken = await b.daemons.register('counter', class extends Counter {
    restore() { throw new TypeError('bad state'); }
  });
  const visits = await a.daemons.spawn('counter', 'visits', { on: a.id });
  await rejects(visits.migrate({ to: b.id }), { code: 'REMOTE_ERROR', message: /TypeError: bad state/ });
  const before = await visits.info();
  assert.equal(before.host, a.id);
  broken.close();
  await b.daemons.register('counter', Counter);

  let moved;
  let total = 0;
  const count = async () => assert.equal(Number(await visits.call('1')), ++total);
  await count();
  await Promise.all([visits.migrate().then((result) => (moved = result)), (async () => {
    while (moved === undefined) await count();
  })()]);
  await count();
  assert.equal(moved.host, b.id);
  assert.ok(moved.epoch > before.epoch && moved.pauseMs > 0);
});

test('faulty daemons are contained and named', async (t) => {
  const { daemons } = await embedded(t);
  await assert.rejects(daemons.register('k', class extends aspen.Daemon { process() {} }), /snapshot, restore/);
  await assert.rejects(daemons.register('k', new Counter()), /must be a class/);
  await rejects(daemons.spawn('absent', 'd'), { code: 'NOT_FOUND', message: /absent/ });
  await daemons.register('unborn', class extends Counter { total = assert.fail('no config'); });
  await rejects(daemons.spawn('unborn', 'd'), { code: 'REMOTE_ERROR', message: /no config/ });

  await daemons.register('k', class extends Counter {
    process({ data }) { return { hang: forever(), number: 1 }[data]; }
  });
  await (await daemons.spawn('k', 'stuck')).send('hang');
  const other = await daemons.spawn('k', 'other');
  await rejects(daemons.spawn('k', 'other'), { code: 'ALREADY_EXISTS' });
  await rejects(other.call('number'), { code: 'REMOTE_ERROR', message: /result of process/ });
  await rejects(other.call(Buffer.alloc(2 ** 22 + 1)), { code: 'LIMIT_EXCEEDED' });
  assert.deepEqual(await other.call('nothing'), Buffer.alloc(0));
});
