import assert from 'node:assert/strict';
import { once } from 'node:events';
import test from 'node:test';

import * as aspen from 'aspen';
import { until } from './help.mjs';
import { inBothModes, start, waitsFor } from './workflows.mjs';

const pauseOf = (job) => until(async () => {
  const { error } = await job.info();
  return error.startsWith('paused') && error;
}, 'the pause');

const WRAPPERS = {
  then: (wait, name) => wait().then((value) => ({ [name]: value })),
  chain: (wait, name) => wait().then((value) => value).finally(() => {}).then((value) => ({ [name]: value })),
  async: async (wait, name) => ({ [name]: await wait() }),
};

function cart(wrap, race) {
  return async (_, flow) => {
    const items = new Set();
    const next = (name) => wrap(() => flow.wait(name), name);
    const checkout = next('checkout');
    for (;;) {
      const { add, remove, checkout: done } = await race([next('add'), next('remove'), checkout], flow);
      if (done) return [...items].join();
      if (add) items.add(add);
      else items.delete(remove);
    }
  };
}

const RACES = {
  race: (racers) => Promise.race(racers),
  any: (racers) => Promise.any(racers),
  set: (racers) => Promise.race(new Set(racers)),
  select: async (racers, flow) => (await flow.select({ ...racers })).value,
};

for (const [defaults, races] of [[undefined, ['race', 'select']], ['0.4', Object.keys(RACES)]]) {
  for (const race of races) {
    for (const wrapper of defaults === '0.4' ? Object.keys(WRAPPERS) : ['then', 'chain']) {
      test(`a wait behind ${wrapper} that loses ${race} takes no signal, with the defaults of ${defaults ?? 'no release'}`, async (t) => {
        const { job } = await start(t, cart(WRAPPERS[wrapper], RACES[race]), { defaults });
        for (const signal of [['add', 'tea'], ['add', 'jam'], ['remove', 'tea'], ['checkout', true]]) await job.signal(...signal);
        assert.equal(await job.result(), 'jam');
        assert.deepEqual(await job.logs(), []);
      });
    }
  }
}

for (const wrapper of Object.keys(WRAPPERS)) {
  inBothModes(`a loser behind ${wrapper} that is awaited later gets its signal`, async (t) => {
    const { job } = await start(t, async (_, flow) => {
      const kept = WRAPPERS[wrapper](() => flow.wait('go'), 'go');
      await Promise.race([kept, flow.sleep(1)]);
      await flow.wait('between');
      return [(await kept).go, await flow.wait('go')];
    }, { defaults: '0.4' });
    await waitsFor(job, 'between');
    for (const signal of [['go', 1], ['between'], ['go', 2]]) await job.signal(...signal);
    assert.deepEqual(await job.result(), [1, 2]);
  });
}

async function nested(wait) {
  await (async () => await wait())();
}

inBothModes('an async function that has lost a race takes no signal until it is awaited again', async (t) => {
  const effects = [];
  const { job } = await start(t, async (_, flow) => {
    const shipping = (async () => {
      await flow.wait('paid');
      await flow.wait('go');
      effects.push('ship');
    })();
    await Promise.race([shipping, flow.sleep(1)]);
    await flow.wait('between');
    const before = await flow.step('look', () => effects.length);
    await shipping;
    return before;
  }, { defaults: '0.4' });
  await waitsFor(job, 'between');
  for (const name of ['paid', 'go', 'between']) await job.signal(name);
  assert.equal(await job.result(), 0);
  assert.deepEqual(effects, ['ship']);
});

test('a loser that something else awaits keeps its wait', async (t) => {
  const { job } = await start(t, async (_, flow) => {
    const approval = (async () => await flow.wait('go'))();
    const later = approval.then((who) => `by ${who}`);
    await Promise.race([approval, flow.sleep(1)]);
    await flow.wait('between');
    return later;
  }, { defaults: '0.4' });
  await waitsFor(job, 'between');
  for (const name of ['between', 'go']) await job.signal(name, 'ada');
  assert.equal(await job.result(), 'by ada');
});

test('a wait in a hand-made race pauses the next one', async (t) => {
  const { job } = await start(t, async (_, flow) => {
    await new Promise((resolve) => {
      flow.wait('go').then(resolve);
      flow.sleep(1).then(resolve);
    });
    return flow.wait('go');
  }, { defaults: '0.4' });
  assert.match(await pauseOf(job), /has lost a race/);
});

test('a signal that a nested async function has taken pauses the next wait', async (t) => {
  const { job } = await start(t, async (_, flow) => {
    await Promise.race([nested(() => flow.wait('go')), flow.sleep(1)]);
    await flow.wait('between');
    return flow.wait('go');
  }, { defaults: '0.4' });
  await waitsFor(job, 'between');
  for (const name of ['go', 'between']) await job.signal(name);
  assert.match(await pauseOf(job), /has lost a race/);
});

inBothModes('timeoutMs ends a step, and the wait for a child or a call', async (t) => {
  const hang = () => once(aspen.currentStep().signal, 'abort');
  const { job } = await start(t, async (_, flow) => {
    const timeout = { timeoutMs: 20 };
    const codeOf = (promise) => promise.catch((error) => error.code ?? [error.type, error.timedOut]);
    return [
      await codeOf(flow.step('policy', hang, { ...timeout, policy: { attemptsMax: 1 } })),
      await codeOf(flow.child('nobody', null, timeout)),
      await codeOf(flow.join(await flow.start('nobody'), timeout)),
      await codeOf(flow.actor('nobody', 'a', timeout).call()),
      await flow.child('echo', 'in time', { timeoutMs: 600_000 }),
      await codeOf(flow.step('plain', hang, timeout)),
    ];
  });
  const late = 'DEADLINE_EXCEEDED';
  assert.deepEqual(await job.result(), [['', true], late, late, late, 'in time', late]);
});

test("a worker's policy records failures, and its grace lets a cancel reach a step", async (t) => {
  let caught;
  let signal;
  const { job } = await start(t, async (_, flow) => {
    caught = await flow.step('fail', () => null.region).catch((error) => error);
    await flow.step('hang', () => once(signal = aspen.currentStep().signal, 'abort'));
  }, { stepPolicy: { attemptsMax: 1, cancelGraceMs: 0 } });
  await until(() => signal, 'the step');
  assert.deepEqual([caught.name, caught.type, caught.timedOut], ['StepError', 'TypeError', false]);
  await job.cancel();
  await assert.rejects(job.result(), { code: 'CANCELLED' });
  await until(() => signal.aborted, 'the abort');
});

test('an unexpected error pauses the run, and terminate ends it', async (t) => {
  const { job } = await start(t, (payload) => payload.region, { onError: 'pause' });
  assert.match(await pauseOf(job), /unexpected error: TypeError/);
  assert.equal(await job.terminate('stuck'), true);
  await assert.rejects(job.result(), { code: 'CANCELLED', message: /it was terminated: stuck/ });
});

test('a submit with an active id signals the unfinished job', async (t) => {
  const drawn = new Set();
  const { node } = await start(t, async (_, flow) => {
    const id = await flow.uuid();
    drawn.add(JSON.stringify([id, (await flow.now()).getTime(), await flow.random()]));
    const items = [await flow.wait('add'), await flow.wait('add')];
    await flow.closeSignals();
    return flow.wait('add').catch(() => items);
  }, { submit: { delayMs: 3_600_000 } });
  const add = (item) => node.jobs.submit('flow', null, { activeId: 'ada', withSignal: ['add', item] });
  const job = await add('tea');
  await waitsFor(job, 'add');
  assert.equal((await add('jam')).id, job.id);
  assert.deepEqual(await job.result(), ['tea', 'jam']);
  assert.equal(drawn.size, 1);
  await assert.rejects(job.signal('add'), { reason: 'signals_closed' });
});
