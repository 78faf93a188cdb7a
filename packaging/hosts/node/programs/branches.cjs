// A workflow's branch can fail long before it is awaited, and a workflow can be suspended in any form of waiting.
const assert = require('node:assert/strict');
const { setTimeout: sleep } = require('node:timers/promises');
const aspen = require('aspen');
const { main, resultOf } = require('./support.cjs');

const decline = () => { throw new aspen.PermanentError('declined'); };
const SOURCES = [(flow) => flow.step('ask', decline), async (flow) => decline(await flow.step('ask', () => 1))];
const FORMS = [
  (promise) => promise,
  (promise) => promise.then(String),
  (promise) => Promise.all([promise]),
  async (promise) => promise,
  async (promise) => void await promise,
  (promise) => new Promise((resolve) => void promise.then(resolve)),
];

main(async () => {
  const logged = [];
  console.error = (_, line) => logged.push(line);
  const node = await aspen.connect();
  for (const [kind, host] of [['late', node], ['late-0.5', await aspen.connect(process.env.ASPEN_TICKET, { defaults: '0.5' })]]) {
    await host.jobs.workflow(kind, async ([source, form], flow) => {
      const branch = FORMS[form](SOURCES[source](flow));
      await flow.step('pack', () => sleep(300));
      return branch.catch(() => 'caught');
    }, { strict: true, concurrency: 16 });
    const late = [0, 1].flatMap((source) => [0, 1, 2, 3, 4].map((form) => resultOf(host, kind, [source, form])));
    assert.deepEqual(await Promise.all(late), Array(10).fill('caught'));
  }
  assert.doesNotMatch(logged.join(), /a branch that nothing awaited/);

  await node.jobs.workflow('ignored', async (_, flow) => {
    (async () => decline())();
    await flow.step('pack', () => 1);
  });
  await resultOf(node, 'ignored');
  assert.match(logged.join(), /a branch that nothing awaited/);

  await node.jobs.workflow('sleep', async (form, flow) => {
    await FORMS[form](flow.sleep(1500));
    return form;
  }, { onWait: 'unwind', concurrency: 16 });
  assert.deepEqual(await Promise.all(FORMS.map((_, form) => resultOf(node, 'sleep', form))), [...FORMS.keys()]);

  if (process.argv[2] !== 'reject') return;
  Promise.reject(new Error('of the host'));
  await sleep(10_000);
});
