import assert from 'node:assert/strict';
import test from 'node:test';

import { embedded, rejects, until } from './help.mjs';
import { Counter } from './peers.mjs';

test('a timer sends outputs that verify', async (t) => {
  const node = await embedded(t);
  const received = [];
  await node.daemons.register('relay', class extends Counter {
    process(event) {
      if (event.daemon === 'sink') received.push(event);
      else if (event.kind === 'message') event.setTimer('tick', -5, { data: '1', everyMs: 10 });
      else event.send('sink', String(++this.total));
      if (this.total === 3) event.cancelTimer('tick');
    }
  });
  await node.daemons.spawn('relay', 'sink');
  const ticker = await node.daemons.spawn('relay', 'ticker', { volatile: true });
  await ticker.call('');
  await until(() => received.length === 3, 'the outputs');
  assert.deepEqual((await node.daemons.verify(received)).map((link) => link.position), [2n, 3n, 4n]);
  await rejects(node.daemons.verify([received[0], received[2]]), { code: 'CORRUPT' });
  assert.equal((await ticker.statistics()).timers, 0);
  assert.throws(() => received[0].publish('late'), /only while/);
});

test('a crashing event is quarantined', async (t) => {
  const node = await embedded(t);
  await node.daemons.register('counter', Counter);
  const daemon = await node.daemons.spawn('counter', 'c', { snapshot: '5', restartOnError: true, attemptsMax: 2 });
  await rejects(daemon.call('x'), { code: 'REMOTE_ERROR', message: /quarantine/ });
  const [event] = await daemon.quarantined();
  assert.deepEqual([String(event.data), event.attempts], ['x', 2]);
  await daemon.discard(event.id);
  assert.deepEqual(await daemon.quarantined(), []);
  assert.equal(String(await daemon.snapshot()), '5');
  assert.match(await daemon.snapshotToBlob({ pin: 'state' }), /^[0-9a-f]{64}$/);
  await assert.rejects(daemon.snapshotToBlob({ code: '10+6' }), /needs 16 members/);
});

test('a full mailbox rejects and tells the daemon', async (t) => {
  const node = await embedded(t);
  const controls = [];
  let open = false;
  await node.daemons.register('slow', class extends Counter {
    async process() { await until(() => open, 'the test'); }
    onControl(event) { controls.push(event.kind); }
  });
  const slow = await node.daemons.spawn('slow', 's', { mailbox: 1, rejectWhenFull: true });
  await slow.send('');
  await rejects(slow.send(''), { code: 'BACKPRESSURE' });
  open = true;
  await until(() => controls.length === 2, 'the control events');
  assert.deepEqual(controls, ['backpressure_on', 'backpressure_off']);
});

test('a daemon cannot issue operator commands', async (t) => {
  const node = await embedded(t);
  const commands = [() => node.daemons.drain(node.id), () => node.removeMember(node.id), () => node.transferLeadership()];
  await node.daemons.register('meddling', class extends Counter {
    process() { return commands.pop()(); }
  });
  const daemon = await node.daemons.spawn('meddling', 'd');
  while (commands.length > 0) await rejects(daemon.call(''), { code: 'REMOTE_ERROR', message: /operator commands/ });
});

test('a daemon follows a log, and a failed record is retried', async (t) => {
  const node = await embedded(t);
  await node.daemons.register('counter', Counter, { version: 1 });
  const daemon = await node.daemons.spawn('counter', 'c');
  for (const record of ['1', '2', 'x']) await node.eventLog('numbers').append(record);
  await daemon.follow('numbers', { start: 1n });
  for (const id of [1n, 2n]) {
    await until(async () => (await daemon.quarantined())[0]?.id === id, 'the failed record');
    await daemon.retry(id);
  }
  assert.equal(String(await daemon.call('0')), '2');
});
