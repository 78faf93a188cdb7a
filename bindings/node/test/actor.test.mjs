import assert from 'node:assert/strict';
import test from 'node:test';

import * as aspen from 'aspen';
import { embedded, rejects, until } from './help.mjs';

class Tally {
  total = 0;

  async add(count) {
    this.total += count;
    if (count < 0) throw new RangeError('negative');
    return this.total;
  }

  later(id) {
    aspen.currentActor().setTimer('forward', 0, { args: [id] });
  }

  forward(id) {
    aspen.currentActor().tell('tally', id, 'add', [this.total]);
  }

  stamp() {
    this.at = new Date();
  }
}

test('calls count once, and a failed one changes nothing', async (t) => {
  const node = await embedded(t);
  const app = new aspen.App();
  app.actor('tally', Tally);
  await app.start(node);
  const tally = node.actors.get('tally', 'a');
  const totals = await Promise.all(Array.from({ length: 20 }, () => tally.add(1)));
  assert.equal(new Set(totals).size, 20);
  await rejects(tally.add(-1), { code: 'REMOTE_ERROR' });
  await assert.rejects(tally.stamp(), /field at is not plain JSON/);
  await assert.rejects(node.actors.call('tally', 'a', 'constructor'), /no method/);
  await tally.later('b');
  await until(async () => await node.actors.get('tally', 'b').add(0) === 20, 'the timer and its output');
  const names = [];
  for await (const { name } of node.actors.list()) names.push(name);
  assert.deepEqual(names, ['tally/a', 'tally/b']);
  await app.stop();
  await node.actors.delete('tally', 'a');
  await rejects(node.actors.info('tally', 'a'), { code: 'NOT_FOUND' });
});

test('a cycle is named, and an older state is upgraded', async (t) => {
  const node = await embedded(t);
  await assert.rejects(node.actors.register('hidden', class { #count = 0; add() { return ++this.#count; } }), /#count/);
  const old = await node.actors.register('tally', Tally);
  await node.actors.call('tally', 'a', 'add', [3]);
  old.close();
  await node.actors.register('tally', class {
    static upgrade = ({ total }) => ({ cents: total * 100 });
    cents = 0;
    read() { return this.cents; }
    loop() { return node.actors.call('tally', 'a', 'read'); }
  }, { version: 1 });
  await assert.rejects(node.actors.call('tally', 'a', 'loop'), /tally\/a -> tally\/a/);
  assert.equal(await node.actors.call('tally', 'a', 'read'), 300);
});

test('a failed or late one-way call is a dead letter, and a call with a key counts once', async (t) => {
  const node = await embedded(t);
  let broken = true;
  let aborted = false;
  await node.actors.register('tally', class extends Tally {
    forward(id, method) { aspen.currentActor().tell('tally', id, method, [2]); }
    addLater(count) {
      if (broken) throw new Error('broken');
      return this.add(count);
    }
    hang() {
      aspen.currentActor().signal.addEventListener('abort', () => { aborted = true; });
      return new Promise(() => {});
    }
  }, { methodTimeoutMs: { hang: 100 }, idleExpiryMs: 3_600_000 });
  for (const method of ['add_later', 'hang']) await node.actors.call('tally', 'a', 'forward', ['b', method]);
  let letters;
  await until(async () => {
    letters = [];
    for await (const letter of node.actors.deadLetters({ kind: 'tally' })) letters.push(letter);
    return letters.length === 2 && aborted;
  }, 'the dead letters');
  assert.deepEqual(letters.map(({ sender, timer, args }) => [sender, timer, String(args)])[0], ['tally/a', null, '[2]']);
  broken = false;
  await node.actors.retry(letters[0]);
  await rejects(node.actors.retry(letters[1]), { code: 'DEADLINE_EXCEEDED' });
  await node.actors.discard(letters[1].name);
  const once = node.actors.get('tally', 'b', { idempotencyKey: 'k' });
  assert.deepEqual(await Promise.all([once.add(1), once.add(1)]), [3, 3]);
  await node.actors.setState('tally', 'b', { total: 10 });
  assert.equal(await node.actors.call('tally', 'b', 'add', [1]), 11);
});

test('a snapshot that cannot be restored fails its call', async (t) => {
  const node = await embedded(t);
  await node.actors.register('own', class {
    text = '0';
    set(text) { this.text = text; }
    snapshot() { return this.text; }
    restore(state) { this.text = String(JSON.parse(state)); }
  });
  await assert.rejects(node.actors.call('own', 'a', 'set', ['x']), /would not load again/);
  await node.actors.call('own', 'a', 'set', ['1']);
});
