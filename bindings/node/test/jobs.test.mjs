import assert from 'node:assert/strict';
import { once } from 'node:events';
import test from 'node:test';

import * as aspen from 'aspen';
import { embedded, rejects } from './help.mjs';
import { collect } from './peers.mjs';

test('a handler in the process gets no job with rights', async (t) => {
  const { jobs } = await embedded(t);
  const confined = [await jobs.submit('k', 1, { allow: ['kv-read:ci/'], paths: ['/srv'] }), await jobs.submit('k', 2, { allow: [] })];
  const worker = await jobs.worker('k', (payload) => payload);
  assert.equal(await (await jobs.submit('k', 3)).result(), 3);
  for (const job of confined) assert.equal((await job.info()).state, 'ready');
  await rejects(jobs.submit('k', 4, { secrets: ['prod/db'] }), { code: 'INVALID_ARGUMENT' });
  worker.close();
  await worker.wait();
});

test('jobs run by priority, report, and are cancelled', async (t) => {
  const { jobs } = await embedded(t);
  const order = [];
  const low = await jobs.submit('echo', Buffer.from('raw'), { priority: -1 });
  const high = await jobs.submit('echo', { n: 1 });
  const endless = await jobs.submit('echo', 'wait', { after: [low] });
  const worker = await jobs.worker('echo', async (payload, job) => {
    order.push(job.id);
    job.log('hello');
    job.progress(50.5, 'half');
    if (payload === 'wait') await Promise.all([once(job.signal, 'abort'), endless.cancel()]);
    return payload;
  });
  await rejects(endless.result(), { code: 'CANCELLED' });
  assert.deepEqual([await low.result(), await high.result()], [Buffer.from('raw'), { n: 1 }]);
  assert.deepEqual(order, [high.id, low.id, endless.id]);
  assert.deepEqual([(await high.info()).note, (await high.logs())[0].text], ['half', 'hello']);
  assert.deepEqual((await collect(jobs.list({ state: 'cancelled' }))).map(({ id }) => id), [endless.id]);
  worker.close();
  await worker.wait();
  assert.equal((await jobs.kinds())[0].succeeded, 2);
});

test('a failure keeps its causes, and a job is retried, handed back, paused and purged', async (t) => {
  const { jobs } = await embedded(t);
  const logged = t.mock.method(console, 'error', () => {});
  const job = await jobs.submit('mail', null, { attemptsMax: 1, headers: { tenant: 'shop' } });
  let start;
  const started = new Promise((resolve) => { start = resolve; });
  const worker = await jobs.worker('mail', async function send(_, attempt) {
    if (attempt.attempt === 1) throw new Error('not sent', { cause: new Error('smtp refused') });
    start(attempt);
    await once(attempt.signal, 'abort');
  });
  await rejects(job.result(), { code: 'REMOTE_ERROR' });
  const [{ error, trace }] = await job.failures();
  assert.equal(error, 'Error: not sent');
  for (const text of [trace, logged.mock.calls[0].arguments[1]]) assert.match(text, /at send .*smtp refused/s);
  await job.retry();
  assert.deepEqual({ ...(await started).headers }, { tenant: 'shop' });
  assert.equal(await worker.drain({ graceMs: 0 }), 1);
  await worker.wait();
  assert.ok((await started).signal.aborted);
  const later = await jobs.submit('mail');
  const listed = await collect(jobs.list({ order: 'oldest', limit: 1, since: new Date(0) }));
  assert.deepEqual(listed.map(({ id, state, attempt }) => [id, state, attempt]), [[job.id, 'ready', 1]]);
  assert.deepEqual([await jobs.pause('mail'), (await jobs.kinds())[0].paused, await jobs.resume('mail')],
    [true, true, true]);
  await later.cancel();
  assert.equal(await jobs.purge('mail', { state: 'cancelled' }), 1);
});

test('a workflow resumes after a sleep and compensates in reverse', async (t) => {
  const { jobs } = await embedded(t);
  const calls = [];
  await jobs.workflow('trip', async (_, flow) => {
    for (const name of ['flight', 'hotel']) {
      await flow.step(name, () => calls.push(name), (value) => calls.push(value));
      await flow.sleep(1);
    }
    throw new aspen.PermanentError('no car');
  });
  await assert.rejects((await jobs.submit('trip')).result(), /no car/);
  assert.deepEqual(calls, ['flight', 'hotel', 2, 1]);
});

test('a compensation gets the recorded value, and its failure is reported', async (t) => {
  const { jobs } = await embedded(t);
  await jobs.workflow('trip', async (_, flow) => {
    const refuse = (value) => Promise.reject(new aspen.PermanentError(`cannot cancel ${value}.`));
    (await flow.step('book', () => ['flight'], refuse))[0] = 'changed';
    throw new aspen.PermanentError('no car');
  });
  await assert.rejects((await jobs.submit('trip')).result(), /compensation failed: .*cannot cancel flight\..*no car/s);
});

test('schedules and hooks are listed and removed', async (t) => {
  const { jobs } = await embedded(t);
  await jobs.schedule('report', null, { cron: '0 9 * * mon', timeZone: 'Asia/Tokyo' });
  await jobs.hook('changed', { prefix: 'a/' });
  assert.deepEqual([(await jobs.schedules())[0].next], await jobs.cronTicks('0 0 * * 1'));
  assert.equal(String((await jobs.hooks())[0].prefix), 'a/');
  await Promise.all([jobs.unschedule('report'), jobs.unhook('changed')]);
  assert.deepEqual([await jobs.schedules(), await jobs.hooks()], [[], []]);
});

test('a workflow has parallel steps, children, signals, versions and new runs', async (t) => {
  const { jobs } = await embedded(t);
  await jobs.worker('double', (number) => 2 * number);
  await jobs.workflow('sum', async (first, flow) => {
    if (first === null) await flow.continueAsNew(await flow.wait('first'));
    await flow.wait('never', { timeoutMs: 0 }).then(assert.fail, (error) => {
      if (error.code !== 'DEADLINE_EXCEEDED') throw error;
    });
    const parts = await Promise.all([flow.step('a', () => 1), flow.child('double', first), flow.step('a', () => 2)]);
    return [...parts, await flow.version('new')];
  }, { strict: true });
  const job = await jobs.submit('sum', null, { attemptsMax: 1 });
  await job.signal('first', 21);
  assert.deepEqual(await job.result(), [1, 42, 2, true]);
  assert.deepEqual((await job.history()).filter(({ kind }) => kind === 'result').map(({ value }) => value), [42]);
});

test('a job that waits for its own full worker fails', async (t) => {
  const { jobs } = await embedded(t);
  t.mock.method(console, 'error', () => {});
  await jobs.worker('tree', async (depth) => depth && (await jobs.submit('tree', 0)).result());
  await assert.rejects((await jobs.submit('tree', 1, { attemptsMax: 1 })).result(), /tree\/\d+ cannot start/);
});
