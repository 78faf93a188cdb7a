// A wait behind `then` loses a race. The next race has a wait of the same name, and then the signal comes.
// 0.3: the first wait
// 0.4: the second wait
// warns: ASPEN_DEFAULTS=0.3
'use strict';

const { setTimeout: sleep } = require('node:timers/promises');

async function approve(_, flow) {
  const first = flow.wait('approval').then(() => 'the first wait');
  await Promise.race([first, flow.sleep(1)]);
  const taker = await Promise.race([flow.wait('approval').then(() => 'the second wait'), flow.wait('end')]);
  return taker === 'end' ? first : taker;
}

require('aspen').open('data').then(async (node) => {
  await node.jobs.workflow('approve', approve, { strict: true });
  const job = await node.jobs.submit('approve');
  while (!(await job.waits()).some(({ name }) => name === 'end')) await sleep(20);
  await job.signal('approval');
  await job.signal('end', 'end').catch(() => {});  // the job may have ended
  console.log(await job.result());
  await node.close();
});
