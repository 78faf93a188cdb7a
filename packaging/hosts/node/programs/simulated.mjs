import assert from 'node:assert/strict';
import { simulate } from 'aspen/simulation';

await simulate('a put is read', async (simulation) => {
  const { kv } = await simulation.connect();
  await kv.put('k', 'v');
  assert.equal(String((await kv.get('k')).value), 'v');
}, { seeds: '1' });
