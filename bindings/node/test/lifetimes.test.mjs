// `inheritLifetime`, as a table over the kinds of operation, and the listing of handlers.
import assert from 'node:assert/strict';
import { AsyncResource } from 'node:async_hooks';
import test from 'node:test';

import * as aspen from 'aspen';
import { embedded, until } from './help.mjs';
import { collect } from './peers.mjs';

// By their names in the listing. None of them ends by itself.
const WAITS = {
  lock_acquire: (node) => node.lock('taken'),
  semaphore_acquire: (node) => node.semaphore('permits', 1).acquire(),
  election_campaign: (node) => node.election('led').campaign(),
  barrier_wait: async (node) => (await node.barrier('alone', 2)).wait(),
  queue_take: (node) => node.queue('empty').take(),
  jobs_result: async (node) => (await node.jobs.submit('unserved', null)).result(),
  kv_watch_next: async (node) => collect(await node.kv.watch({ key: 'quiet' })),
  subscription_next: async (node) => collect(await node.subscribe('quiet')),
  rpc_call: (node) => node.call('s.wait', 'queue_take'),
};
const QUICK = {
  get: (node) => node.kv.get('key'),
  put: (node) => node.kv.put('key', '1'),
  transaction: (node) => node.kv.transact((tx) => tx.put('key', '2')),
  counter: (node) => node.counter('count').add(),
  item: (node) => node.queue('items').put(''),
  job: (node) => node.jobs.submit('unserved', null),
  append: (node) => node.eventLog('log').append(''),
  blob: (node) => node.blobs.put('data'),
  publish: (node) => node.publish('news', ''),
};

const codeOf = (promise) => promise.then(() => 'OK', (error) => error.code);
const listed = async (node, name) => (await node.inspect()).filter((row) => row.name === name || row.kind === name);
const noHandlers = (node) => until(async () => (await listed(node, 'handler')).length === 0, 'the last answer');

// Runs `prepare` in a handler. Returns its result, and a function that runs code as that handler, later.
async function inEndedCall(node, options, prepare) {
  let made;
  await node.serve('ended', { run: async () => void (made = [await prepare?.(), AsyncResource.bind((work) => work())]) }, options);
  await node.call('ended.run');
  return made;
}

// The first test, because the others turn the async storage on.
test('a plain handler that acquires keeps its origin, and passes it to nobody else', async (t) => {
  const node = await embedded(t);
  const take = (name) => codeOf(node.queue(name).take());
  await node.serve('s', { take, hold: async (name) => await node.lock('lock') && take(name) });
  const begin = [() => node.call('s.take', 'a'), () => node.call('s.hold', 'b'), () => take('c'), () => node.call('s.take', 'd')];
  for (const [before, start] of begin.entries()) {
    codeOf(start());
    await until(async () => (await listed(node, 'queue_take')).length > before, 'the take');
  }
  const rows = await node.inspect();
  const parents = rows.filter((row) => row.name === 'queue_take').map((row) => [row.object, rows[row.parent - 1]?.object]);
  assert.deepEqual(Object.fromEntries(parents), { a: 's.take', b: 's.hold', c: undefined, d: 's.take' });
  assert.equal(rows.find((row) => row.name === 'service_next').parent, null);
  assert.ok((await node.inspect({ of: node.id, engine: true })).some((row) => row.kind === 'region'));
  for (const name of 'abcd') await node.queue(name).put('');
});

test('every wait has the deadline of the call, and ends with it', async (t) => {
  const node = await embedded(t);
  const [names, ended, caller] = [Object.keys(WAITS), {}, new AbortController()];
  await node.serve('s', { wait: async (name) => (ended[name] = await codeOf(WAITS[name](node))) }, { inheritLifetime: true });
  for (const name of names.slice(0, 3)) await WAITS[name](node);
  for (const name of names) {
    codeOf(node.call('s.wait', name, { timeoutMs: 600_000, signal: caller.signal }));
    await until(async () => (await listed(node, name)).some((row) => row.parent && row.timeLeftMs), name);
  }
  caller.abort();
  await noHandlers(node);
  assert.deepEqual(ended, Object.fromEntries(names.map((name) => [name, 'CANCELLED'])));
});

for (const [option, code] of [['inheritLifetime', 'CANCELLED'], ['inheritDeadline', 'OK']]) {
  test(`with ${option}, later operations are ${code} unless detached`, async (t) => {
    const node = await embedded(t);
    const [, asHandler] = await inEndedCall(node, { [option]: true });
    for (const [name, operation] of Object.entries(QUICK)) {
      await asHandler(() => aspen.detached(() => operation(node)));
      const both = [asHandler(() => operation(node)), operation(node)];
      assert.deepEqual([name, ...await Promise.all(both.map(codeOf))], [name, code, 'OK']);
    }
  });
}

test('what a handler opened lives on, and can be cleaned up', async (t) => {
  const node = await embedded(t);
  await node.queue('items').put('');
  const [[lease, held, item, news, service, worker], asHandler] = await inEndedCall(node, { inheritLifetime: true }, async () => [
    (await node.kv.grant(60_000)).keep(),
    await node.lock('lock'),
    await node.queue('items').take(),
    await node.subscribe('news'),
    await node.serve('inner', { put: async () => void await node.kv.put('key', '1') }),
    await node.jobs.worker('kind', () => node.call('inner.put')),
  ]);
  await (await node.jobs.submit('kind', null, { attemptsMax: 1 })).result();
  await assert.rejects(asHandler(() => news.next()), /detached/);
  await node.publish('news', 'later');
  assert.deepEqual([String((await news.next()).data), lease.lost, held.lost], ['later', false, false]);
  await asHandler(() => Promise.all([lease.revoke(), held.release(), item.ack(), worker.drain(), service.drain()]));
  await asHandler(() => node.close());
});

test('an App ends the waits of methods, jobs and actors', async (t) => {
  const node = await embedded(t);
  const [app, ended] = [new aspen.App({ inheritLifetime: true }), []];
  const wait = async () => ended.push(await codeOf(WAITS.queue_take(node)));
  app.method('s.wait', wait);
  app.job('wait', wait);
  app.actor('slow', class { wait() { return wait(); } }, { methodTimeoutMs: 500 });
  await app.start(node);
  const [call, job] = [await node.callDuplex('s.wait'), await node.jobs.submit('wait', null)];
  await until(async () => (await listed(node, 'queue_take')).length === 2, 'the takes');
  call.close();
  await job.cancel();
  await codeOf(node.actors.get('slow', '1').wait());
  await noHandlers(node);
  assert.deepEqual(ended.sort(), ['CANCELLED', 'CANCELLED', 'DEADLINE_EXCEEDED']);
  await app.stop();
});
