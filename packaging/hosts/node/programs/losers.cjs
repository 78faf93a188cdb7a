// A wait that has lost a race takes no signal unseen, with or without promise hooks and call stacks.
const assert = require('node:assert/strict');
const aspen = require('aspen');
const { main, until } = require('./support.cjs');

const nested = async (make) => await make();
const inTurn = async (flow) => [await flow.wait('a'), await flow.wait('b')];
const twice = async (flow) => [await flow.wait('a'), await flow.wait('a')];
const ROWS = [
  [(flow) => flow.wait('a').then(String), 'dropped', /^1$/],
  [(flow) => nested(() => inTurn(flow)), 'dropped', /has lost a race/],
  [(flow) => nested(() => flow.sleep(30).then(() => inTurn(flow))), 'dropped', /has lost a race/],
  [(flow) => nested(() => twice(flow)), 'awaited', /^3$/],
  [(flow) => nested(() => twice(flow)), 'raced', /^3$/],
];

main(async () => {
  if (process.argv[2] === 'frozen') Object.freeze(Error);
  console.error = () => {};
  const node = await aspen.connect(process.env.ASPEN_TICKET, { defaults: '0.4' });
  const kind = `losers-${process.pid}`;
  await node.jobs.workflow(kind, async (row, flow) => {
    const [make, fate] = ROWS[row];
    const loser = make(flow);
    await Promise.race([loser, flow.sleep(1)]);
    await flow.sleep(60);
    await flow.wait('go');
    if (fate === 'awaited') await loser;
    if (fate === 'raced') assert.deepEqual(await Promise.race([loser, 'pending']), [1, 2]);
    return flow.wait('a');
  });
  for (const [row, [, , expected]] of ROWS.entries()) {
    const job = await node.jobs.submit(kind, row, { attemptsMax: 1 });
    await until(async () => (await job.waits()).some(({ name }) => name === 'go'));
    for (const [index, name] of ['a', 'a', 'a', 'go'].entries()) await job.signal(name, index + 1);
    await until(() => job.info().then(({ state, error }) => error || state === 'succeeded'));
    assert.match(String((await job.info()).error || await job.result()), expected);
  }
});
