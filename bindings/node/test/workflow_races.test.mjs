import assert from 'node:assert/strict';
import test from 'node:test';

import { until, warnings } from './help.mjs';
import { inBothModes, start, waitsFor } from './workflows.mjs';

const both = (flow) => [flow.wait('a'), flow.wait('b')];
const awaiting = async (make) => await make();
const poll = (flow, name) => flow.wait(name, { timeoutMs: 0 }).catch(() => 'taken');

// Sends the signals, with the values 1, 2 and so on, while the run waits for "go".
async function signalled(t, names, handler, defaults = '0.4') {
  const { job } = await start(t, (_, flow) => handler(flow), { defaults });
  await until(async () => (await job.info()).error || (await job.waits()).some(({ name }) => name === 'go'), 'go');
  for (const [index, name] of [...names, 'go'].entries()) await job.signal(name, index + 1);
  return job;
}

async function outcomeOf(job) {
  await until(async () => {
    const { state, error } = await job.info();
    return error || state === 'succeeded';
  }, 'the end or a pause');
  return (await job.info()).error || job.result();
}

const LOSERS = {
  'all': (flow) => Promise.all(both(flow)),
  'allSettled': (flow) => Promise.allSettled(new Set(both(flow))),
  'any': (flow) => Promise.any(both(flow)),
  'race': (flow) => Promise.race(both(flow)),
  'select': (flow) => flow.select({ ...both(flow) }),
  'all of races': (flow) => Promise.all(both(flow).map((wait) => Promise.race([wait.then(String)]))),
  'all of functions': (flow) => Promise.all(both(flow).map(async (wait) => await wait)),
  'all behind then': (flow) => Promise.all(both(flow)).then(String).finally(() => {}),
  'all in a callback': (flow) => Promise.resolve().then(() => Promise.all(both(flow))),
  'all that a function returns': async (flow) => Promise.all(both(flow)),
  'all after a plain value': async (flow) => [await 0, await Promise.all(both(flow))],
  'all in a function behind then': (flow) => awaiting(() => Promise.all(both(flow)).then(String)).then(String),
  'select in a function': (flow) => awaiting(() => flow.select({ ...both(flow) })),
};

for (const [name, make] of Object.entries(LOSERS)) {
  inBothModes(`a lost ${name} gets its signals when it is awaited again`, async (t) => {
    const job = await signalled(t, ['a', 'b', 'a'], async (flow) => {
      const kept = make(flow);
      await Promise.race([kept, flow.sleep(1)]);
      await flow.wait('go');
      await kept;
      return poll(flow, 'a');
    });
    assert.equal(await outcomeOf(job), 3);
  });

  test(`a lost ${name} takes no signal`, async (t) => {
    const job = await signalled(t, ['a', 'b'], async (flow) => {
      await Promise.race([make(flow), flow.sleep(1)]);
      await flow.select({ lost: make(flow), late: flow.sleep(1) });
      await flow.wait('go');
      return [await poll(flow, 'a'), await poll(flow, 'b')];
    });
    assert.deepEqual(await outcomeOf(job), [1, 2]);
  });
}

test('a wait in a lost race stays open for another listener', async (t) => {
  const job = await signalled(t, ['a', 'a'], async (flow) => {
    let seen;
    const wait = flow.wait('a');
    wait.then((value) => (seen = value));
    const inner = flow.sleep(50);
    await Promise.race([Promise.all([wait]), Promise.race([wait, inner]), flow.sleep(1)]);
    await inner;
    await flow.wait('go');
    return [seen, await poll(flow, 'a')];
  });
  assert.deepEqual(await outcomeOf(job), [1, 2]);
});

test('a settled all keeps its place in a race', async (t) => {
  const job = await signalled(t, ['a', 'b'], async (flow) => {
    const all = Promise.all(both(flow));
    await flow.wait('go');
    return Promise.race([all, 'pending']);
  });
  assert.deepEqual(await outcomeOf(job), [1, 2]);
});

test('the steps of a lost all go on beside a loop of waits', async (t) => {
  const job = await signalled(t, ['a', 'b', 'a', 'b'], async (flow) => {
    let isDone = false;
    const work = Promise.all([flow.sleep(20).then(() => (isDone = true)), awaiting(() => flow.sleep(3_600_000))]);
    const pairs = (async () => [await Promise.all(both(flow)), await Promise.all(both(flow))])();
    await Promise.race([work, flow.sleep(1)]);
    await flow.sleep(50);
    await flow.wait('go');
    return [isDone, ...await pairs];
  });
  assert.deepEqual(await outcomeOf(job), [true, [1, 2], [3, 4]]);
});

const pollAfter = (make) => async (flow) => {
  await Promise.race([make(flow), flow.sleep(1)]);
  await flow.wait('go');
  return poll(flow, 'a');
};

test('a lost all keeps its waits with the defaults of 0.3', async (t) => {
  assert.equal(await outcomeOf(await signalled(t, ['a'], pollAfter(LOSERS.all), '0.3')), 'taken');
});

const twice = async (flow) => [await flow.wait('a'), await flow.wait('a')];
const inTurn = async (flow) => [await flow.wait('a'), await flow.wait('b')];
const byHand = (...makers) => new Promise((resolve) => makers.forEach((make) => make().then(resolve)));

function deferred() {
  if (Promise.withResolvers) return Promise.withResolvers();
  let resolve;
  return { promise: new Promise((given) => (resolve = given)), resolve };
}

const LISTENERS = {
  'then': (make, resolve) => make().then(resolve),
  'a callback': (make, resolve) => make().then((value) => resolve({ value })).catch(() => {}),
  'a function': async (make, resolve) => resolve(await make()),
};

function fromOutside(listen, makers, { promise, resolve } = deferred()) {
  for (const make of makers) listen(make, resolve);
  return promise;
}

async function awaitsLate(flow) {
  const early = flow.wait('a');
  return [await flow.wait('b'), await early];
}

for (const [name, make] of Object.entries({
  'all in a nested function': (flow) => awaiting(() => awaiting(() => LOSERS.all(flow))),
  'all in a hand-made promise': (flow) => new Promise((resolve) => LOSERS.all(flow).then(resolve)),
  'all of nested functions': (flow) => Promise.all(both(flow).map((wait) => awaiting(() => awaiting(() => wait)))),
  'nested function that keeps waiting': (flow) => awaiting(() => inTurn(flow)),
  'nested function in a callback': (flow) => Promise.resolve().then(() => inTurn(flow)),
  'nested function that starts late': async (flow) => [await 0, await 0, await inTurn(flow)],
  'function that has not awaited its wait': awaitsLate,
  'promise that is resolved from outside': (flow) => {
    let resolve;
    const promise = new Promise((given) => (resolve = given));
    flow.wait('a').then(resolve);
    return promise;
  },
})) {
  inBothModes(`a signal that a lost ${name} has taken pauses the next wait`, async (t) => {
    assert.match(await outcomeOf(await signalled(t, ['a'], pollAfter(make))), /has lost a race/);
  });
}

for (const [name, race] of Object.entries({
  'a wait in a hand-made race': (flow) => byHand(() => flow.wait('a'), () => flow.sleep(1)),
  'a function in a hand-made race': (flow) => byHand(() => inTurn(flow), () => flow.sleep(1)),
  'a nested function in a select': (flow) => flow.select({ lost: awaiting(() => inTurn(flow)), late: flow.sleep(1) }),
  ...Object.fromEntries(Object.entries(LISTENERS).flatMap(([how, listen]) => [
    [`a wait with a deferred and ${how}`, (flow) => fromOutside(listen, [() => flow.wait('a'), () => flow.sleep(1)])],
    [`a function with a deferred and ${how}`, (flow) => fromOutside(listen, [() => flow.sleep(1), () => inTurn(flow)])],
  ])),
  'an all with a deferred': (flow) => fromOutside(LISTENERS.then, [() => LOSERS.all(flow), () => flow.sleep(1)]),
  'a wait with an older deferred': async (flow) => {
    const older = deferred();
    await flow.sleep(1);
    await fromOutside(LISTENERS.then, [() => flow.wait('a'), () => flow.sleep(1)], older);
  },
  'a wait with a deferred beside a pending one': (flow) => Promise.race([
    deferred().promise,
    fromOutside(LISTENERS.then, [() => flow.wait('a'), () => flow.sleep(1)]),
  ]),
})) {
  for (const [defaults, outcome] of [['0.3', /^taken$/], ['0.4', /has lost a race/]]) {
    test(`a signal that ${name} has taken gives ${outcome} with the defaults of ${defaults}`, async (t) => {
      const handler = (flow) => race(flow).then(() => flow.wait('go')).then(() => poll(flow, 'a'));
      assert.match(await outcomeOf(await signalled(t, ['a'], handler, defaults)), outcome);
    });
  }
}

const keeping = (make, race = (...racers) => Promise.race(racers)) => async (flow) => {
  const kept = make(flow);
  await race(kept, flow.sleep(1));
  await flow.wait('go');
  return kept;
};

for (const [name, [program, expected]] of Object.entries({
  'a background loop beside a loser': [async (flow) => {
    const seen = [];
    const loser = awaiting(() => awaiting(() => flow.wait('never')));
    (async () => {
      while (seen.length < 2) seen.push(await flow.wait('a'));
    })();
    await Promise.race([loser, flow.sleep(1)]);
    await flow.wait('go');
    return seen;
  }, [[1, 2], 3]],
  'a background loop that a winner started': [async (flow) => {
    let seen;
    await Promise.race([flow.wait('never'), awaiting(() => {
      twice(flow).then((values) => (seen = values));
      return flow.sleep(1);
    })]);
    await flow.wait('go');
    return seen;
  }, [[1, 2], 3]],
  'a kept nested loser': [keeping((flow) => awaiting(() => twice(flow))), [[1, 2], 3]],
  'a kept nested loser that wins a later race': [async (flow) => {
    const kept = awaiting(() => twice(flow));
    await Promise.race([kept, flow.sleep(1)]);
    await flow.wait('go');
    return Promise.race([kept, flow.sleep(1)]);
  }, [[1, 2], 3]],
  'a kept loser that awaits late': [keeping(awaitsLate), [[4, 1], 2]],
  'a kept loser of a hand-made race': [keeping((flow) => flow.wait('a'), (one, other) => byHand(() => one, () => other)), [1, 2]],
  'a hand-made wrapper': [keeping((flow) => byHand(() => twice(flow)), (_, timer) => timer), [[1, 2], 3]],
  'a kept loser of a deferred': [keeping(twice, (one, other) => fromOutside(LISTENERS.then, [() => one, () => other])), [[1, 2], 3]],
  'a wait beside a deferred': [async (flow) => {
    fromOutside(LISTENERS.then, [() => flow.sleep(1)]);
    return (await Promise.all([flow.wait('a'), flow.wait('a').then(Number), flow.sleep(20).then(() => flow.wait('go'))])).slice(0, 2);
  }, [[1, 2], 3]],
  'a branch for each of two deferreds': [async (flow) => {
    const [slow, fast] = [deferred(), deferred()];
    twice(flow).then(slow.resolve);
    flow.sleep(1).then(fast.resolve);
    await fast.promise;
    await flow.wait('go');
    return slow.promise;
  }, [[1, 2], 3]],
  'a background loop that resolves a deferred': [async (flow) => {
    const [seen, first] = [[], deferred()];
    (async () => {
      while (seen.length < 2) first.resolve(seen.push(await flow.wait('a')));
    })();
    await Promise.all([first.promise, flow.wait('go')]);
    return seen;
  }, [[1, 2], 3]],
  'a flag that is older than a deferred': [async (flow) => {
    let seen;
    flow.wait('a').then((value) => (seen = value));
    await fromOutside(LISTENERS.then, [() => flow.sleep(1)]);
    await flow.wait('go');
    return seen;
  }, [1, 2]],
  'a flag beside a hand-made wrapper': [async (flow) => {
    let seen;
    const slept = byHand(() => flow.sleep(1));
    flow.wait('a').then((value) => (seen = value));
    await slept;
    await flow.wait('go');
    return seen;
  }, [1, 2]],
  'a hand-made queue': [async (flow) => {
    let next;
    const first = new Promise((resolve) => flow.wait('go').then(() => resolve(void next())));
    const second = new Promise((resolve) => (next = () => twice(flow).then(resolve)));
    await first;
    return second;
  }, [[1, 2], 3]],
})) {
  inBothModes(`${name} takes its signals without a pause`, async (t) => {
    const job = await signalled(t, ['a', 'a', 'a', 'b'], async (flow) => [await program(flow), await poll(flow, 'a')]);
    assert.deepEqual(await outcomeOf(job), expected);
  });
}

for (const [raced, signals, stopped, warns] of [['wait', ['stop'], true, 0], ['callback', [], false, 0], ['callback', ['stop'], false, 1]]) {
  test(`a flag whose ${raced} has lost a race gives ${warns} warnings after ${signals.length} signals`, async (t) => {
    const warned = warnings(t);
    const job = await signalled(t, signals, async (flow) => {
      let stop = false;
      const wait = flow.wait('stop');
      const callback = wait.then(() => (stop = true));
      await Promise.race([{ wait, callback }[raced], flow.sleep(1)]);
      await flow.wait('go');
      return stop;
    });
    assert.equal(await outcomeOf(job), stopped);
    assert.equal(warned().filter((line) => /the signal stop came/.test(line)).length, warns);
    assert.equal((await job.logs()).length, warns);
  });
}

for (const awaits of [true, false]) {
  test(`an old run that ${awaits ? 'awaits its version late gets no' : 'never awaits its version gets a'} warning`, async (t) => {
    const warned = warnings(t);
    const { node, worker, job } = await start(t, async (_, flow) => {
      await flow.step('first', () => 1);
      await flow.wait('go');
    }, { defaults: '0.4' });
    await waitsFor(job, 'go');
    await worker.drain();
    await node.jobs.workflow('flow', async (_, flow) => {
      const version = flow.version('new');
      await flow.step('first', () => 1);
      await flow.wait('go');
      return Boolean(awaits ? await version : version);
    });
    await job.signal('go');
    assert.equal(await outcomeOf(job), !awaits);
    assert.equal(warned().some((line) => /the version new .* never awaited/.test(line)), !awaits);
  });
}
