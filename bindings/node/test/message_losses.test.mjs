import assert from 'node:assert/strict';
import { test } from 'node:test';

import * as aspen from 'aspen';
import { embedded, rejects } from './help.mjs';

for (const [defaults, failedMessages, tries] of [['0.3', undefined, 1], ['0.4', undefined, 2], ['0.4', 'drop', 1]]) {
  test(`with the defaults ${defaults} and the rule ${failedMessages}, a message has ${tries} attempts`, async (t) => {
    const node = await embedded(t);
    const app = new aspen.App({ defaults });
    const handler = t.mock.fn(() => assert.fail('no database'));
    t.mock.method(console, 'error', () => {});
    app.subscriber('a', handler, { group: 'g', attemptsMax: 2, failedMessages });
    await app.start(node);
    await node.publish('a', 'x');
    const flushed = node.flush({ handled: true });
    await (tries === 1 ? flushed : rejects(flushed, { code: 'UNAVAILABLE' }));
    await app.stop();
    assert.equal(handler.mock.callCount(), tries);
  });
}

test('a flush can wait for an empty queue group', async (t) => {
  const node = await embedded(t);
  await node.publish('other', 'x');
  const leaving = await node.subscribe('a', { group: 'g', delivery: 'reliable' });
  await leaving.drain();
  for await (const message of leaving) assert.fail(message.channel);
  await node.publish('a', 'x');
  await node.flush({ handled: true, emptyGroups: 'skip' });
  await rejects(node.flush({ handled: true, emptyGroups: 'wait', timeoutMs: 200 }), { code: 'DEADLINE_EXCEEDED' });
});

test('new data under an old number can be refused', async (t) => {
  const log = (await embedded(t)).eventLog('orders');
  const first = { producer: 'p', sequence: 1, changedResend: 'refuse' };
  assert.deepEqual([await log.append('a', first), await log.append('a', first)], [0n, 0n]);
  await rejects(log.append('b', first), { code: 'ALREADY_EXISTS' });
});

test('a checkpoint warns of an object that is in two places', async (t) => {
  const warned = t.mock.method(process, 'emitWarning', () => {});
  const line = {};
  const log = (await embedded(t)).eventLog('orders');
  (await log.fold(() => {}, { lines: [line], last: line }, { checkpoint: 'c' })).close();
  assert.match(warned.mock.calls[0].arguments[0], /two copies/);
});
