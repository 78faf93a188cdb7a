import assert from 'node:assert/strict';
import test from 'node:test';

import { embedded, rejects } from './help.mjs';

test('SQL takes parameters and streams typed rows', async (t) => {
  const node = await embedded(t);
  await node.kv.put('a', '{"n": 1}');
  const lookup = await node.sql("select key, value ->> 'n' as n from kv where key = :key", { key: 'a' });
  assert.deepEqual([lookup.columns, await lookup.toArray(), lookup.summary.rowsRead], [['key', 'n'], [['a', 1]], 1]);

  const values = [null, 1.5, 2n ** 62n, 'é', Buffer.from([0, 255]), -Infinity];
  assert.deepEqual(await (await node.sql('select ?, ?, ?, ?, ?, ? from kv', values)).toArray(), [values]);
  await rejects(node.sql('select from'), { code: 'INVALID_ARGUMENT', message: /line 1, column 8/ });

  const endless = 'with recursive n(i) as (select 1 union all select i + 1 from n) select i from n';
  for await (const [i] of await node.sql(endless)) if (i === 30_000) break;
  await rejects((await node.sql(endless, [], { rowsMax: 30_000 })).toArray(), { code: 'LIMIT_EXCEEDED' });
});
