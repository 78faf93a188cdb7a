import assert from 'node:assert/strict';
import test from 'node:test';

import { embedded, rejects } from './help.mjs';

test('a plug-in is loaded, called and stopped', async (t) => {
  const { plugins, kv } = await embedded(t);
  await rejects(plugins.load('absent'), { code: 'UNSUPPORTED', message: /aspen-absent\.so/ });
  assert.equal((await plugins.load('probe', { version: '1', settings: { fail_in: 'stop' } })).version, '1.2.3');
  assert.deepEqual(await plugins.call('probe.echo', { a: 1 }), { a: 1 });
  await rejects(plugins.call('probe.block', null, { timeoutMs: 10 }), { code: 'DEADLINE_EXCEEDED' });

  const parts = [];
  const read = async () => {
    for await (const part of plugins.callStream('probe.count', 'then fail')) parts.push(part);
  };
  await rejects(read(), { code: 'NOT_FOUND', message: /plug-in probe, method count/ });
  assert.deepEqual(parts, [0, 1, 2]);

  await rejects(plugins.unload('probe'), { code: 'REMOTE_ERROR', message: /its stop failed/ });
  assert.equal(String((await kv.get('probe')).value), 'stop');
  assert.deepEqual(await plugins.call('probe.echo', Buffer.from('raw'), { load: true }), Buffer.from('raw'));
});
