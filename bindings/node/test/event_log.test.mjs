import assert from 'node:assert/strict';
import test from 'node:test';

import { embedded, rejects } from './help.mjs';
import { collect, everywhere } from './peers.mjs';

const texts = async (records) => (await collect(records)).map(({ data }) => String(data));

everywhere('appends keep their order and are read back', async (writer, reader) => {
  const [input, output] = [writer.eventLog('orders'), reader.eventLog('orders')];
  const follower = await output.read({ follow: true });
  const sent = [...Array(50).keys()].map(String);
  assert.deepEqual(await Promise.all(sent.map((data) => input.append(data))), sent.map(BigInt));
  const first = await follower.next();
  assert.deepEqual(await texts(output.read({ since: first.time })), sent);
  await rejects(input.append('x', { expectedOffset: 0 }), { code: 'FENCED' });
  await input.append('a', { producer: 'p', sequence: 1, expectedOffset: 50n });
  assert.deepEqual(await input.appendMany(['a', 'b'], { producer: 'p', sequence: 1 }),
    { offset: 50n, records: 1, duplicates: 1, end: 52n });
  assert.equal(await output.lastSequence('p'), 2n);
  await output.saveCursor('c', 51);
  assert.deepEqual(await texts(await output.read({ cursor: 'c' })), ['b']);
  assert.deepEqual(await output.cursors(), new Map([['c', 51n]]));
  await output.deleteCursor('c');
  const gaps = writer.eventLog('gaps');
  assert.deepEqual(await Promise.all([1, 5, 5, 1].map((sequence) => gaps.append('', { producer: 'p', sequence }))),
    [0n, 1n, 1n, null]);
  await gaps.delete();
  assert.equal((await input.configure({ recordsMax: 2, ageMaxMs: null })).recordsMax, 2);
  await rejects(collect(output.read({ start: 0n })), { code: 'COMPACTED', firstRevision: 50n });
  assert.equal((await input.trim(51)).first, 51n);
  assert.deepEqual((await reader.eventLogs()).map(({ name, end }) => [name, end]), [['orders', 52n]]);
  follower.close();
  await input.delete();
  await rejects(output.info(), { code: 'NOT_FOUND' });
});

everywhere('an offset of a deleted log is refused', async (writer, reader) => {
  const [input, log] = [writer.eventLog('again'), reader.eventLog('again')];
  await input.append('old');
  const [{ logId }] = await collect(log.read({ cursor: 'c' }));
  await input.delete();
  await input.appendMany(['a', 'b']);
  const fold = await log.fold(() => {}, {});
  await rejects(log.saveCursor('c', 1), { code: 'NOT_FOUND' });
  const calls = [
    (options) => collect(log.read({ start: 1, ...options })),
    (options) => log.saveCursor('d', 1, options),
    (options) => log.append('c', options),
    async (options) => (await log.fold(() => {}, {}, options)).close(),
    (options) => fold.wait(0, options),
    (options) => log.trim(1, options),
  ];
  for (const call of calls) {
    await rejects(call({ logId }), { code: 'NOT_FOUND' });
    await call({ logId: (await log.info()).id });
  }
  fold.close();
  await input.delete();
});

test('a fold is read, watched and checkpointed, and reports its failure', async (t) => {
  const log = (await embedded(t)).eventLog('numbers');
  const add = (state, { data }) => { state.total += JSON.parse(data); };
  await assert.rejects(log.fold(add, new Map(), { checkpoint: 'c' }), /JSON would change/);
  const fold = await log.fold(add, { total: 0 }, { checkpoint: 'c' });
  const watch = await fold.watch();
  assert.deepEqual(await watch.next(), { state: { total: 0 }, position: 0n });
  assert.deepEqual(await fold.state({ offset: await log.append('2') }), { total: 2 });
  assert.deepEqual(await watch.next(), { state: { total: 2 }, position: 1n });
  await log.trim(await fold.checkpoint());
  await rejects(fold.wait((await log.appendMany(['x', '3'])).offset), { code: 'REMOTE_ERROR' });
  await assert.rejects(fold.query(({ total }) => total, { offset: 0 }), /failed at offset 1: SyntaxError/);
  const resumed = await log.fold(add, { total: 0 }, { checkpoint: 'c', skipErrors: true });
  assert.deepEqual([await resumed.state(), (await resumed.info()).skipped], [{ total: 5 }, 1]);
  await log.deleteCheckpoint('c');
});

test('tasks and memories are queried, watched, exported and imported', async (t) => {
  const node = await embedded(t);
  const [tasks, copy, memories] = [await node.tasks(), await node.tasks('copy'), await node.memories()];
  const [, done] = await Promise.all([tasks.create('a', { id: 'a', tags: ['x'] }), tasks.complete('a')]);
  const watch = await tasks.watch({ completed: true });
  assert.deepEqual(watch.snapshot, [done]);
  assert.equal(await copy.import(await tasks.export()), 1);
  assert.deepEqual(await copy.query({ tags: ['x'], createdSince: done.created }), [done]);
  await tasks.delete('a');
  assert.deepEqual(await watch.next(), { id: 'a', item: null });
  await rejects(tasks.update('a', { title: 'b' }), { code: 'NOT_FOUND' });
  await assert.rejects(tasks.query({ pinned: true }), /unknown option "pinned"/);
  const { id } = await memories.store('Tea', { source: 'chat' });
  assert.deepEqual(await memories.update(id, { pinned: true }), await memories.get(id));
  assert.equal(await memories.count({ contains: 'tea', source: 'chat', pinned: true }), 1);
});
