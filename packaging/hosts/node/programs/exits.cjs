// Runs exiting.cjs with the runtime in the arguments, once for each way to end. All its messages must arrive.
const assert = require('node:assert/strict');
const { spawnSync } = require('node:child_process');
const aspen = require('aspen');
const { main } = require('./support.cjs');

const STATUSES = {
  'main.end': 0, 'main.exit': 0, 'main.throw': 1, 'main.reject': 1, 'main.signal': 0, 'main.busy': 0,
  'thread.end': 0, 'thread.exit': 0, 'thread.terminate': 0, 'thread.parent': 0, 'cluster.disconnect': 0,
};

main(async () => {
  const [command, ...options] = process.argv.slice(2);
  const node = await aspen.connect();
  const wrong = [];
  for (const [way, expected] of Object.entries(STATUSES)) {
    const messages = await node.subscribe(way);
    const { status, stderr } = spawnSync(command, [...options, 'exiting.cjs'],
      { env: { ...process.env, WAY: way }, timeout: 40_000, killSignal: 'SIGKILL' });
    let count = 0;
    while (count < 300 && await messages.next({ timeoutMs: 10_000 }).catch(() => null)) count++;
    if (count < 300 || status !== expected) wrong.push(`${way}: status ${status}, ${count} messages; ${stderr}`);
  }
  assert.deepEqual(wrong, []);
});
