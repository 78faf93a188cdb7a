import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { test } from 'node:test';

import * as aspen from 'aspen';
import { closing, directory, network } from './help.mjs';

test('a child process inherits no descriptor', async (t) => {
  const inherited = () => execFileSync('ls', ['/proc/self/fd'], { encoding: 'utf8' });
  const before = inherited();
  const { ticket } = await network(t, 1);
  const client = closing(t, await aspen.connect(ticket, { keyFile: path.join(directory(t), 'key') }));
  assert.equal(inherited(), before);
  assert.ok(await client.kv.put('k', 'v'));
});
