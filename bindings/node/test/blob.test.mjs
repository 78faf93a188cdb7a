import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import test from 'node:test';

import { directory, embedded, rejects } from './help.mjs';
import { collect, everywhere } from './peers.mjs';

const ABC = '6437b3ac38465133ffb63b75273a8db548c558465d79db03fd359c6cd5bd9d85';  // printf abc | b3sum
const DATA = randomBytes(2 ** 21 + 5);

everywhere('a blob is read in ranges and chunks, and lives while it is pinned', async (writer, reader) => {
  const digest = await writer.blobs.put([DATA.subarray(0, 7), DATA.subarray(7)], { pin: 'a' });
  const offset = 2 ** 20 - 1;
  assert.deepEqual(await reader.blobs.get(digest, { offset, length: 2 }), DATA.subarray(offset, offset + 2));
  assert.ok(Buffer.concat(await collect(await reader.blobs.open(digest))).equals(DATA));
  assert.equal(await writer.blobs.put('abc'), ABC);
  assert.deepEqual((await reader.blobs.pin(ABC, 'b', { ttlMs: 60_000 })).pins, ['b', 'default']);
  await reader.blobs.unpin(digest, 'a');
  assert.deepEqual(await reader.blobs.gc(), { blobs: 1, bytes: DATA.length });
  await rejects(reader.blobs.stat(digest), { code: 'NOT_FOUND' });
  assert.deepEqual((await collect(reader.blobs.list())).map((info) => [info.digest, info.size]), [[ABC, 3]]);
});

test('a stream and a linked file have the same digest, and a failed stream stores nothing', async (t) => {
  const [{ blobs }, folder] = [await embedded(t), directory(t)];
  await assert.rejects(blobs.put(fs.createReadStream(`${folder}/file`)), { code: 'ENOENT' });
  assert.deepEqual(await collect(blobs.list()), []);
  fs.writeFileSync(`${folder}/file`, DATA);
  const store = await blobs.serveFiles('disk', folder);
  const digest = await blobs.link('disk:file');
  assert.ok((await blobs.get(digest)).equals(DATA));
  store.close();
  assert.equal(await blobs.put(fs.createReadStream(`${folder}/file`)), digest);
  await blobs.configure({ capacityBytes: 1 });
  await rejects(blobs.put('abc'), { code: 'QUOTA_EXCEEDED' });
});

test('erasure codes reach the engine', async (t) => {
  const [node, folder] = [await embedded(t), directory(t)];
  await assert.rejects(node.blobs.put('abc', { code: '2+1' }), /needs 3 members/);
  await assert.rejects(node.blobs.convert(await node.blobs.put('abc'), { code: '4+2' }), /needs 6 members/);
  const { replicas, code, shardHolders } = await node.blobs.convert(ABC, { replicas: 1 });
  assert.deepEqual([replicas, code, shardHolders], [1, null, []]);
  await node.backup(`${folder}/coded`, { code: '2+1' });
  assert.ok(fs.existsSync(`${folder}/coded/manifest.json.2+1.2`));
});
