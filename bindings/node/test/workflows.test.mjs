import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { once } from 'node:events';
import test from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';

import * as aspen from 'aspen';
import { rejects, until } from './help.mjs';
import { inBothModes, start, waitsFor } from './workflows.mjs';

inBothModes('each branch gets its own value, and each effect runs once', async (t) => {
  const paid = [];
  const { job } = await start(t, (_, flow) => Promise.all([30, 1, 15].map(async (ms) => {
    await flow.sleep(ms);
    const price = await flow.child('echo', ms);
    return flow.step('pay', () => (paid.push(price), price));
  })));
  assert.deepEqual(await job.result(), [30, 1, 15]);
  assert.deepEqual(paid.sort(), [1, 15, 30]);
});

inBothModes('a race keeps its winner in a replay', async (t) => {
  const { job } = await start(t, async (_, flow) => {
    const slow = flow.wait('slow').then(() => 'slow');
    const first = await Promise.race([slow, flow.step('fast', () => 'fast')]);
    flow.set('first', first);
    return [first, await slow];
  });
  await until(() => job.get('first'), 'the race');
  await job.signal('slow');
  assert.deepEqual(await job.result(), ['fast', 'slow']);
});

inBothModes('a wait that loses Promise.race takes no signal until it is awaited again', async (t) => {
  const { job } = await start(t, async (_, flow) => {
    const kept = flow.wait('go');
    for (const wait of [kept, flow.wait('go'), flow.wait('go')]) await Promise.race([wait, flow.sleep(1)]);
    flow.set('lost', true);
    return [await Promise.race([flow.wait('go'), flow.sleep(3_600_000)]), await kept];
  });
  await until(() => job.get('lost'), 'the races');
  for (const number of [1, 2]) await job.signal('go', number);
  assert.deepEqual(await job.result(), [1, 2]);
});

inBothModes('any and allSettled pass over recorded failures', async (t) => {
  const { job } = await start(t, async (_, flow) => {
    const fail = () => flow.step('fail', () => assert.fail('no'), { policy: { attemptsMax: 1 } });
    const settled = await Promise.allSettled([fail(), flow.sleep(1)]);
    return [await Promise.any([fail(), flow.child('echo', 7)]), ...settled.map(({ status }) => status)];
  });
  assert.deepEqual(await job.result(), [7, 'rejected', 'fulfilled']);
});

inBothModes('a wait that loses a select takes no signal', async (t) => {
  const { job } = await start(t, async (_, flow) => {
    const lost = [await flow.select({ a: flow.signalOf('go'), b: flow.timer(1) }),
      await flow.select({ a: flow.wait('go'), b: flow.sleep(-5) })];
    flow.set('lost', lost.map(({ name }) => name));
    return flow.wait('go');
  });
  assert.deepEqual(await until(() => job.get('lost'), 'both selects'), ['b', 'b']);
  await job.signal('go', 1);
  assert.equal(await job.result(), 1);
});

inBothModes('one timer bounds a loop of selects, and a withdrawn promise can be awaited', async (t) => {
  const { job } = await start(t, async (_, flow) => {
    const [late, last] = [flow.timer(3_600_000), flow.wait('last')];
    const items = [];
    while (items.length < 2) items.push((await flow.select({ item: flow.signalOf('item'), late, last })).value);
    flow.set('full', true);
    late.cancel();
    return [items, await last, await late.result().catch(({ code }) => code), late.done];
  });
  await job.signal('item', 1);
  await job.signal('item', 2);
  await until(() => job.get('full'), 'both items');
  await job.signal('last', 3);
  assert.deepEqual(await job.result(), [[1, 2], 3, 'CANCELLED', true]);
});

inBothModes('select takes the earliest that is done, and keeps what another branch awaits', async (t) => {
  const { job } = await start(t, async (_, flow) => {
    const branch = (async () => flow.step('first', () => 1))();
    await branch;
    const second = flow.stepOf('second', () => 2);
    await second;
    const shared = flow.signalOf('shared');
    const other = shared.then((value) => value + 1);
    flow.set('first', await flow.select({ shared, second, branch }));
    await assert.rejects(flow.select({}), TypeError);
    await assert.rejects(flow.select({ late: flow.timer(3_600_000), bad: flow.signalOf('x', { timeoutMs: -1 }) }),
      { code: 'DEADLINE_EXCEEDED' });
    return other;
  });
  assert.deepEqual(await until(() => job.get('first'), 'the select'), { name: 'branch', value: 1 });
  await job.signal('shared', 1);
  assert.equal(await job.result(), 2);
});

inBothModes('a step is tried under its policy, and its last failure is recorded', async (t) => {
  const tries = [];
  const { job } = await start(t, async (_, flow) => {
    const error = await flow.step('charge', function charge() {
      tries.push(aspen.currentStep());
      throw new RangeError('de\0clined');
    }, { policy: { attemptsMax: 2, backoffMs: 1 } }).catch((caught) => caught);
    await flow.sleep(1);
    assert.ok(error instanceof aspen.StepError);
    assert.match(error.trace, /at charge /);
    return [error.step, error.message];
  });
  assert.deepEqual(await job.result(), ['charge', 'step "charge" failed after 2 tries: RangeError: de\\0clined']);
  assert.deepEqual(tries.map(({ key, attempt }) => [key, attempt]), [[tries[0].key, 1], [tries[0].key, 2]]);
  assert.match((await job.history()).find(({ kind }) => kind === 'retry').value, /clined/);
  assert.throws(aspen.currentStep, /only in a workflow's step/);
});

test('a StepError fails the job for good, also if it is wrapped', async (t) => {
  let tries = 0;
  const { job } = await start(t, (_, flow) => flow.step('charge', () => {
    tries++;
    throw new aspen.PermanentError('stolen');
  }, { policy: { attemptsMax: 5 } }).catch((cause) => Promise.reject(new Error('not paid', { cause }))),
  { submit: { attemptsMax: 5, backoffMs: 3_600_000 } });
  await rejects(job.result(), { message: /not paid/ });
  assert.equal(tries, 1);
});

test('a step without a policy throws its own error, and runs again', async (t) => {
  const [own, caught] = [new Error('own'), []];
  const { job } = await start(t, (_, flow) => flow.step('s', () => (caught.length > 0 ? 'ok' : Promise.reject(own)))
    .catch((error) => (caught.push(error), Promise.reject(error))), { submit: { attemptsMax: 2, backoffMs: 1 } });
  assert.equal(await job.result(), 'ok');
  assert.equal(caught[0], own);
});

test('a timeout and a cancelled handle abort the step', async (t) => {
  const aborted = [];
  const hang = (name) => once(aspen.currentStep().signal, 'abort').then(() => aborted.push(name));
  const { job } = await start(t, async (_, flow) => {
    await assert.rejects(flow.step('slow', () => hang('slow').then(() => new Promise(() => {})),
      { policy: { attemptsMax: 1, timeoutMs: 20 } }), aspen.StepError);
    const handle = flow.stepOf('lost', () => hang('lost'));
    await flow.step('other', () => {});
    handle.cancel();
    return handle;
  });
  assert.equal(await job.result(), 2);
  assert.deepEqual(aborted, ['slow', 'lost']);
});

inBothModes('steps, children and deferred work are compensated, with the same flow', async (t) => {
  const undone = [];
  const { job } = await start(t, async (_, flow) => {
    const undo = async (value) => {
      assert.ok(aspen.currentStep().key);
      const echoed = await flow.child('echo', value ?? 'deferred');
      await flow.step('undo', () => undone.push(echoed));
    };
    flow.defer('first', undo);
    await flow.step('book', () => new Date(5), (date) => undo(date.getTime()));
    await flow.child('echo', 'child', { compensate: undo });
    await Promise.all([flow.wait('never'), flow.sleep(3_600_000)]);
  });
  await waitsFor(job, 'never');
  await job.cancel();
  await rejects(job.result(), { code: 'CANCELLED' });
  assert.deepEqual(undone, ['child', 5, 'deferred']);
});

inBothModes('a workflow calls an actor, signals a job, and is found', async (t) => {
  const { node, job } = await start(t, async (other, flow) => {
    if (other === null) return flow.wait('total', { returns: 'integer' });
    const account = flow.actor('account', 'ada');
    await Promise.all([account.add(1), account.add(2)]);
    await assert.rejects(account.refuse(), aspen.RemoteError);
    await flow.signalJob(other, 'total', 'not a number');
    return flow.signalJob(other, 'total', await account.add(4));
  }, { submit: { dedupId: 'order-7' } });
  await node.actors.register('account', class {
    total = 0;
    add(amount) { return this.total += amount; }
    refuse() { throw new Error('no'); }
  });
  assert.deepEqual(await waitsFor(job, 'total'), { kind: 'signal', name: 'total', until: null });
  assert.deepEqual([(await node.jobs.find('flow', 'order-7')).id, await node.jobs.find('flow', 'other'), await job.get('none')],
    [job.id, null, undefined]);
  const sender = await node.jobs.submit('flow', job.id);
  assert.deepEqual([await job.result(), await sender.result()], [7, null]);
  assert.equal((await sender.history()).findLast(({ kind }) => kind === 'call').value, 7);
});

inBothModes('asynchronous schemas and sequential I/O can be replayed', async (t) => {
  const returns = { '~standard': { validate: (value) => sleep(2, value > 0 ? { value } : { issues: [] }) } };
  const { job } = await start(t, async (_, flow) => {
    const late = flow.timer(20);
    await flow.select({ late, now: flow.step('now', () => {}) });
    await sleep(2);
    await late;
    await sleep(2);
    return Promise.all([flow.wait('n', { returns }), flow.step('s', () => 2, { returns }).then((n) => flow.child('echo', n))]);
  });
  await job.signal('n', -1);
  await job.signal('n', 1);
  assert.deepEqual(await job.result(), [1, 2]);
});

test('a step has the async context of its call', async (t) => {
  const storage = new AsyncLocalStorage();
  const { job } = await start(t, (_, flow) => Promise.all(
    ['a', 'b'].map((name) => storage.run(name, () => flow.step('s', () => storage.getStore())))));
  assert.deepEqual(await job.result(), ['a', 'b']);
});

test('workflows run under fake timers', { skip: !test.mock.timers }, async (t) => {
  t.mock.timers.enable();
  const { job } = await start(t, (_, flow) => Promise.all([flow.step('s', () => 1), flow.child('echo', 2)]));
  assert.deepEqual(await job.result(), [1, 2]);
});

test('a wrong argument rejects the call', async (t) => {
  const { job } = await start(t, async (_, flow) => {
    const calls = [flow.step('s'), flow.step('s', () => {}, 5), flow.step('s', () => {}, { policy: { attempts: 2 } }),
      flow.sleep(), flow.timer('1'), flow.wait(1), flow.childOf('echo', new Map()), flow.select({ a: 1 })];
    for (const call of calls) await assert.rejects(call, TypeError);
    assert.throws(() => flow.set('a', NaN), TypeError);
    assert.throws(() => flow.defer('a'), TypeError);
  });
  assert.equal(await job.result(), null);
});
