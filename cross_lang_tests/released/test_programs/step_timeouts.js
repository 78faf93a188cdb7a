// A step takes longer than its `timeoutMs`.
// 0.3: sent
// 0.4: failed
// warns: ignored timeoutMs
'use strict';

const { setTimeout: sleep } = require('node:timers/promises');

require('aspen').open('data').then(async (node) => {
  await node.jobs.workflow('order', (_, flow) => (
    flow.step('send', () => sleep(1000, 'sent'), { timeoutMs: 100, policy: { attemptsMax: 1 } })));
  const job = await node.jobs.submit('order', null, { attemptsMax: 1 });
  console.log(await job.result().catch(() => 'failed'));
  await node.close();
});
