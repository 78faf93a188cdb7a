// How a workflow's attempt ends, and what its promises do to the process.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import test from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';

import * as aspen from 'aspen';
import { directory, program, rejects, until } from './help.mjs';
import { start, waitsFor } from './workflows.mjs';

const TWICE = ['Suspended', 'Suspended'];

for (const [options, waits, expected] of [
  [{ strict: true }, 1, []],
  [{ strict: false }, 1, TWICE],
  [{ strict: false }, 2, []],
  [{ onWait: 'unwind' }, 1, TWICE],
  [{ defaults: '0.2' }, 2, TWICE],
  [{ defaults: '0.4', strict: undefined }, 1, []],
  [{ defaults: '0.4', strict: false }, 1, TWICE],
]) {
  test(`with ${JSON.stringify(options)} and ${waits} waits, catch blocks see ${expected[0] ?? 'nothing'}`, async (t) => {
    const seen = [];
    const { job, logged } = await start(t, async (_, flow) => {
      await flow.step('book', () => {}, () => seen.push('compensation'));
      try {
        await Promise.all(['a', 'b'].slice(0, waits).map((name) => flow.wait(name)));
      } catch (error) {
        await sleep(5);
        seen.push(error.name);
        await flow.step('late', () => seen.push('late'));
      }
    }, options);
    await waitsFor(job, 'a');
    await until(async () => (await job.info()).state !== 'running' && seen.length === expected.length / 2, 'the wait');
    await job.cancel();
    await rejects(job.result(), { code: 'CANCELLED' });
    assert.deepEqual([seen, logged()], [[...expected, 'compensation'], []]);
  });
}

test('a function that Suspended does not end still waits', async (t) => {
  const { job } = await start(t, async (_, flow) => {
    await new Promise((resolve) => flow.sleep(20).then(resolve));
    for (;;) if (await flow.sleep(20).then(() => true, () => false)) return 'done';
  }, { strict: false });
  assert.equal(await job.result(), 'done');
});

for (const [what, next] of [['issues a command', (flow) => flow.step('s', assert.fail)], ['returns', () => 'late']]) {
  test(`a real timer beside a wait pauses the run when the function ${what}`, async (t) => {
    const timer = new EventTarget();
    const { job } = await start(t, async (_, flow) => {
      await Promise.race([flow.wait('never'), once(timer, 'due')]);
      return next(flow);
    });
    await waitsFor(job, 'never');
    await until(async () => (await job.info()).state !== 'running', 'the worker to leave');
    timer.dispatchEvent(new Event('due'));
    await until(async () => /workflow_leaving\.test\.mjs:\d+/.test((await job.info()).error), 'the pause');
  });
}

test('I/O beside a running step does not pause a run whose names are distinct', async (t) => {
  const { job } = await start(t, async (_, flow) => {
    const both = await Promise.all([flow.step('slow', () => sleep(100, 1)), sleep(1).then(() => flow.step('next', () => 2))]);
    await flow.sleep(1);
    return both;
  });
  assert.deepEqual(await job.result(), [1, 2]);
});

test('branches that race for one name pause the run before the next effect, unless only names are checked', async (t) => {
  const effects = [];
  const handler = (_, flow) => Promise.all([
    flow.step('s', () => sleep(100, 0)), sleep(1).then(() => flow.step('s', () => effects.push('next')))]);
  const { job } = await start(t, handler);
  await until(async () => /workflow_leaving\.test\.mjs:\d+/.test((await job.info()).error), 'the pause');
  assert.deepEqual(effects, []);
  assert.deepEqual(await (await start(t, handler, { replayChecks: 'names' })).job.result(), [0, 1]);
});

test('without strict, a step may use the flow', async (t) => {
  const { job } = await start(t, (_, flow) => flow.step('outer', () => flow.step('inner', () => 1)), { strict: false });
  assert.equal(await job.result(), 1);
});

test('a drain aborts the steps that outlast it, and costs no attempt', async (t) => {
  let signal;
  const { node, job, worker, logged } = await start(t, (_, flow) => flow.step('s', () => {
    signal = aspen.currentStep().signal;
    return new Promise(() => {});
  }));
  await until(() => signal, 'the step');
  await worker.drain({ graceMs: 0 });
  await until(() => signal.aborted, 'the abort');
  await node.jobs.workflow('flow', (_, flow) => flow.step('s', () => 'second'));
  assert.deepEqual([await job.result(), logged()], ['second', []]);
});

test('a branch may fail before it is awaited, and one that nothing awaits is logged', async (t) => {
  const { job, logged } = await start(t, async (_, flow) => {
    const helper = async (name) => {
      await flow.step(name, () => assert.fail(name), { policy: { attemptsMax: 1 } });
    };
    await sleep(1);
    const later = helper('awaited');
    helper('forgotten');
    await flow.sleep(50);
    await flow.sleep(1);
    return later.catch(({ step }) => step);
  });
  assert.equal(await job.result(), 'awaited');
  assert.equal(logged().length, 1);
  assert.match(logged()[0], /nothing awaited in attempt \d+ of job flow\/\d+ failed: StepError: step "forgotten"/);
});

test("a rejection outside the workflow's function still ends the process", async (t) => {
  const { code, out } = await program(`
    import * as aspen from 'aspen';
    const node = await aspen.open(${JSON.stringify(directory(t))});
    const running = new Promise((resolve) => node.jobs.workflow('flow', (_, flow) => flow.step('s', () => {
      resolve();
      return new Promise(() => {});
    })));
    await node.jobs.submit('flow');
    await running;
    Promise.reject(new Error('not of the workflow'));`);
  assert.deepEqual([code, /not of the workflow/.test(out)], [1, true]);
});
