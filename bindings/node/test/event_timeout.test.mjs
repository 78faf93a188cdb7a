import assert from 'node:assert/strict';
import test from 'node:test';

import { embedded, rejects } from './help.mjs';
import { Counter, forever } from './peers.mjs';

const TIMED_OUT = { code: 'REMOTE_ERROR', message: /quarantine.*event timeout/ };

class Hanging extends Counter {
  process(event) {
    if (String(event.data) === 'block') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2500);
    if (String(event.data) === 'quick') return 'done';
    return String(event.data) === 'hang' ? forever() : super.process(event);
  }
}

test('an event that hangs is quarantined', async (t) => {
  const { daemons } = await embedded(t);
  await daemons.register('counter', Hanging, { eventTimeoutMs: 1000 });
  const daemon = await daemons.spawn('counter', 'd');
  await daemon.send('1');
  await rejects(daemon.call('hang'), TIMED_OUT);
  assert.equal(String(await daemon.call('2')), '3');
  assert.deepEqual((await daemon.quarantined()).map((event) => String(event.data)), ['hang']);
});

test('an event that blocks the event loop does not time out the events behind it', async (t) => {
  const { daemons } = await embedded(t);
  await daemons.register('counter', Hanging, { eventTimeoutMs: 1000 });
  const [culprit, bystander] = [await daemons.spawn('counter', 'a'), await daemons.spawn('counter', 'b')];
  const [, reply] = await Promise.all([rejects(culprit.call('block'), TIMED_OUT), bystander.call('quick')]);
  assert.equal(String(reply), 'done');
});
