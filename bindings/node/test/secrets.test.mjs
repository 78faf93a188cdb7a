import assert from 'node:assert/strict';
import { X509Certificate, createPrivateKey } from 'node:crypto';
import test from 'node:test';

import { embedded, rejects } from './help.mjs';

test('a vault keeps secrets, encrypts, signs and issues', async (t) => {
  const node = await embedded(t);
  const vault = node.secrets('v');
  await vault.call('serve', { key: (await vault.call('init')).key });
  assert.deepEqual([await vault.put('a', Buffer.from([0, 255]), { cas: 0 }), await vault.put('a', 'é')], [1, 2]);
  assert.deepEqual([await vault.get('a'), await vault.get('a', { version: 1 })], [Buffer.from('é'), Buffer.from([0, 255])]);
  await rejects(vault.put('a', '', { cas: 0 }), { code: 'FENCED' });
  await rejects(node.secrets('v', { fingerprint: '00' }).get('a'), { code: 'WRONG_PEER' });
  const sealed = await vault.encrypt('k', 'tea', { context: 'c' });
  assert.equal(String(await vault.decrypt('k', sealed, { context: 'c' })), 'tea');
  const signature = await vault.sign('s', 'tea');
  assert.deepEqual([await vault.verify('s', 'tea', signature), await vault.verify('s', 'sea', signature)], [true, false]);

  await vault.call('ca_create', { name: 'root', common_name: 'Root' });
  await vault.call('role_put', { name: 'web', ca: 'root', domains: ['a.test', 'b.test'] });
  const issued = await vault.issue('web', 'a.test', { altNames: ['b.test'], ttlMs: 60_000 });
  const certificate = new X509Certificate(issued.certificate);
  assert.ok(certificate.checkHost('b.test') && certificate.checkPrivateKey(createPrivateKey(issued.privateKey)));
  assert.deepEqual(new Date(certificate.validTo), issued.expires);
});
