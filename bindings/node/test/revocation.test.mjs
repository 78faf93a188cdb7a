import assert from 'node:assert/strict';
import test from 'node:test';

import * as aspen from 'aspen';
import { network } from './help.mjs';
import { client } from './peers.mjs';

test('a ticket and a member are revoked', async (t) => {
  const { nodes: [admin, member] } = await network(t, 2);
  const ticket = await admin.ticket();
  const subscription = await (await client(t, ticket)).subscribe('news');
  const entry = await admin.revoke(ticket);
  assert.equal(entry.id, aspen.inspectTicket(ticket).id);
  await assert.rejects(subscription.next(), { code: 'PERMISSION_DENIED', message: /was revoked/ });
  assert.deepEqual(await admin.revocations(), [entry]);
  assert.equal((await admin.revokeMember(member.id)).revoked[0], member.id);
});
