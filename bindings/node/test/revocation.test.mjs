import assert from 'node:assert/strict';
import test from 'node:test';

import * as aspen from 'aspen';
import { network } from './help.mjs';
import { client } from './peers.mjs';

test('a ticket and a member are revoked', async (t) => {
  const { nodes: [admin, member] } = await network(t, 2);
  const ticket = await admin.ticket();
  const lost = await client(t, ticket);
  const subscription = await lost.subscribe('news');
  await lost.jobs.schedule('k', null, { everyMs: 60_000 });
  const entry = await admin.revoke(ticket);
  await assert.rejects(lost.waitRevoked(), { code: 'PERMISSION_DENIED' });
  const name = process.env.ASPEN_TEST_STORE ? `k default in store "${process.env.ASPEN_TEST_STORE}"` : 'k default';
  assert.deepEqual(await admin.belongings(ticket), [{ kind: 'schedule', name, fate: 'stopped' }]);
  assert.deepEqual((await admin.admin.objects()).map(({ kind, name }) => [kind, name]), [['job-kind', 'k']]);
  await admin.admin.removeObject('job-kind', 'k');
  assert.deepEqual(await admin.admin.objects('k'), []);
  await admin.admin.protect('copy/', 'owner');
  await assert.rejects(admin.kv.put('copy/a', '1'), { code: 'PERMISSION_DENIED', message: /read-only/ });
  await admin.admin.protect('copy/', null);
  await admin.kv.put('copy/a', '1');
  assert.equal(entry.id, aspen.inspectTicket(ticket).id);
  await assert.rejects(subscription.next(), { code: 'PERMISSION_DENIED', message: /was revoked/ });
  assert.deepEqual(await admin.revocations(), [entry]);
  assert.equal((await admin.revokeMember(member.id)).revoked[0], member.id);
});
