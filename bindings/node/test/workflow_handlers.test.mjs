// flow.on, flow.condition, job.request, failed branches, and races with the 0.5 defaults.
import assert from 'node:assert/strict';
import test from 'node:test';

import * as aspen from 'aspen';

import { directory, embedded, program, rejects, until } from './help.mjs';
import { inBothModes, start, waitsFor } from './workflows.mjs';

const NEW = { defaults: '0.5' };

const pauseOf = (job) => until(async () => (await job.info()).error?.match(/^paused.*/s)?.[0], 'the pause');

async function cart(given, flow) {
  const items = given ?? [];
  flow.on('add', async (item) => {
    if (item === 'bug') throw new RangeError(item);
    if (item === 'junk') throw new aspen.PermanentError('no junk');
    return items.push(await flow.step('check', () => {
      if (item === 'sold out') throw new aspen.PermanentError('none is left');
      return item;
    }));
  });
  flow.on('again', () => flow.continueAsNew(items));
  await flow.condition(() => items.includes('last'));
  return items;
}

test('each request gets its own result', async (t) => {
  const { job } = await start(t, cart, NEW);
  const sent = Array.from({ length: 20 }, (_, item) => item);
  const places = await Promise.all(sent.map((item) => job.request('add', item)));
  await job.signal('add', 'last');
  const items = await job.result();
  assert.deepEqual(places.map((place) => items[place - 1]), sent);
});

inBothModes('a refusal leaves the run going, and a bug pauses it', async (t) => {
  const { job } = await start(t, cart, NEW);
  await rejects(job.request('add', 'junk'), { code: 'REMOTE_ERROR', type: 'PermanentError' });
  await rejects(job.request('add', 'sold out'), { code: 'REMOTE_ERROR', type: 'StepError' });
  assert.equal(await job.request('add', 'tea', { returns: 'bigint' }), 1n);
  const ended = rejects(job.request('add', 'bug'), { code: 'CANCELLED' });
  assert.match(await pauseOf(job), /the handler of the signal add has failed: RangeError/);
  await job.cancel();
  await ended;
});

for (const [defaults, onWait] of [['0.5'], ['0.4'], [undefined, 'unwind']]) {
  inBothModes(`no signal is lost at the end or at a new run (${defaults ?? onWait})`, async (t) => {
    const node = await embedded(t, { defaults });
    const job = await node.jobs.submit('cart', []);
    const items = ['a', 'b', 'last', 'c', 'd'];
    for (const item of items) {
      await job.signal('add', item);
      if (item === 'a') await job.signal('again');
    }
    await node.jobs.workflow('cart', cart, { onWait });
    assert.deepEqual(await job.result(), items);
  });
}

inBothModes('closeSignals waits for the handlers, and a typed one refuses what does not fit', async (t) => {
  const { job } = await start(t, async (_, flow) => {
    let sum = 0;
    flow.on('add', aspen.typed('integer', async (n) => (sum += await flow.step('echo', () => n))));
    assert.throws(() => flow.on('add', () => {}), /has a handler already/);
    await flow.wait('stop');
    await flow.closeSignals();
    return sum;
  }, NEW);
  await rejects(job.request('add', 'seven'), { code: 'REMOTE_ERROR' });
  for (const n of [1, 2, 3]) await job.signal('add', n);
  await job.signal('stop');
  assert.equal(await job.result(), 6);
});

inBothModes('a condition times out, holds at once, or fails', async (t) => {
  const { job } = await start(t, async (_, flow) => [
    await flow.condition(() => false, { timeoutMs: 10 }),
    await flow.condition(() => true, { timeoutMs: 0 }),
    await flow.condition(async () => false).catch((error) => error.name),
    (await flow.select({ never: flow.condition(() => false), timer: flow.timer(1) })).name,
  ], NEW);
  assert.deepEqual(await job.result(), [false, true, 'TypeError', 'timer']);
});

inBothModes('a condition still holds when its branch goes on', async (t) => {
  const { job } = await start(t, async (_, flow) => {
    let free = true;
    return Promise.all([0, 1, 2].map(async () => {
      await flow.condition(() => free);
      const seen = free;
      free = false;
      await flow.sleep(1);
      free = true;
      return seen;
    }));
  }, NEW);
  assert.deepEqual(await job.result(), [true, true, true]);
});

test('a wait that loses a native race stays open, and a second one pauses the run', async (t) => {
  const { race } = Promise;
  const { job } = await start(t, async (_, flow) => {
    assert.equal(Promise.race, race);
    await Promise.race([flow.wait('go'), flow.timer(1)]);
    await flow.wait('go');
  }, NEW);
  assert.match(await pauseOf(job), /flow\.on/);
});

for (const [defaults, awaits] of [['0.4', false], ['0.5', false], ['0.5', true]]) {
  test(`a failed branch is reported once (${defaults}, ${awaits ? 'awaited later' : 'never awaited'})`, async (t) => {
    const { job } = await start(t, async (_, flow) => {
      const branch = (async () => { throw new RangeError('region'); })();
      if (await flow.wait('awaits')) await branch.catch(() => {});
      return 'done';
    }, { defaults });
    await waitsFor(job, 'awaits');
    await until(async () => (await job.logs()).length > 0, 'the log');
    await job.signal('awaits', awaits);
    if (defaults === '0.5' && !awaits) return assert.match(await pauseOf(job), /nothing has awaited it: RangeError/);
    assert.equal(await job.result(), 'done');
    assert.deepEqual((await job.logs()).map(({ text }) => text.includes('RangeError: region')), [true]);
  });
}

test('a branch that fails in the turn in which the function returns pauses the run', async (t) => {
  const { job } = await start(t, (_, flow) => {
    const step = flow.step('one', () => 1);
    step.then(() => { throw new RangeError('late'); }).then().then().then().then().then();
    return step;
  }, NEW);
  assert.match(await pauseOf(job), /RangeError: late/);
});

test('a 0.5 program with an actor and a workflow loads no legacy module', async (t) => {
  const { code, out } = await program(`
    import { createRequire } from 'node:module';
    import * as aspen from 'aspen';
    const node = await aspen.open(${JSON.stringify(`${directory(t)}/data`)}, { defaults: '0.5' });
    await node.actors.register('counter', class { count = 0; add(n) { return (this.count += n); } });
    await node.jobs.workflow('flow', async (_, flow) => {
      await flow.select({ date: flow.stepOf('date', () => new Date()), go: flow.signalOf('go') });
      return flow.actor('counter', 'a').add(2);
    });
    const result = await (await node.jobs.submit('flow')).result();
    const loaded = Object.keys(createRequire(process.cwd() + '/').cache).map((file) => file.split('/lib/').at(-1));
    console.log(result, loaded.includes('workflows/workflow.js'), loaded.filter((file) => file.startsWith('legacy/')));
    await node.close();`);
  assert.deepEqual([code, out], [0, '2 true []\n']);
});
