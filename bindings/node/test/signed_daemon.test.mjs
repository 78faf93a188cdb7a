import assert from 'node:assert/strict';
import test from 'node:test';

import { embedded, rejects } from './help.mjs';
import { Counter, fixture } from './peers.mjs';

const unhex = (text) => Buffer.from(text, 'hex');

test('the histories of the fixtures', async (t) => {
  const { daemons } = await embedded(t);
  const all = fixture('signed_daemon');
  for (const { causes, data, certificates, network, partial, error } of all.histories) {
    const outputs = causes.map((cause, i) => ({ cause: unhex(cause), data: data[i] }));
    const links = daemons.verifyHistory(outputs, certificates.map(unhex), { network, partial });
    if (error) {
      await rejects(links, { code: 'CORRUPT', message: new RegExp(error) });
    } else {
      const { identity, forkedFrom, host } = (await links).at(-1);
      assert.deepEqual([identity, forkedFrom, host], [all.identity, all.forked_from, all.last_host]);
    }
  }
});

test('a signed daemon has an identity and a certificate', async (t) => {
  const node = await embedded(t);
  await node.daemons.register('counter', Counter, { signed: true });
  const daemon = await node.daemons.spawn('counter', 'd');
  assert.match((await daemon.info()).identity, /^[0-9a-f]{64}$/);
  const network = (await node.status()).networkId;
  assert.deepEqual(await node.daemons.verifyHistory([], [await daemon.certificate()], { network }), []);
});
