import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

import * as aspen from 'aspen';
import { AspenPeerAdapter, AspenStorageAdapter, AspenSyncAdapter } from 'aspen/automerge';

import { importInstalled, modules, root } from './automerge.mjs';
import { closing, directory, embedded, network, until } from './help.mjs';

const { Repo, generateAutomergeUrl } = await importInstalled('@automerge/automerge-repo/dist/entrypoints/fullfat.js');
const here = path.dirname(fileURLToPath(import.meta.url));

// A Repo leaves timers of a minute behind, which would keep the process alive.
const startTimer = setTimeout;
globalThis.setTimeout = (run, ms, ...rest) => (ms === 60_000 ? startTimer(run, ms, ...rest).unref() : startTimer(run, ms, ...rest));

async function connected(t, adapter) {
  const repo = new Repo({ network: [adapter] });
  t.after(() => adapter.disconnect());
  await once(adapter, 'peer-candidate');
  return repo;
}

const stored = (node, handle) => node.docs.open(`repo/${handle.documentId}`);
const valueOf = (node, handle) => stored(node, handle).json().catch(() => ({}));

test("automerge-repo's own adapter tests pass", async (t) => {
  const { ticket } = await network(t, 1);
  const options = ['--root', here, '--no-cache', '--test-timeout=60000', '--hook-timeout=60000', '--reporter=json'];
  const { stdout } = await promisify(execFile)(process.execPath,
    [path.join(modules, 'vitest/vitest.mjs'), 'run', 'docs_adapters.spec', ...options],
    { env: { ...process.env, ASPEN_TICKET: ticket } }).catch((error) => assert.fail(error.stdout + error.stderr));
  const { numPassedTests, numTotalTests } = JSON.parse(stdout.slice(stdout.indexOf('{"num')));
  assert.deepEqual([numPassedTests, numTotalTests], [18, 18]);
});

test('Repos that share the storage merge into one document', async (t) => {
  const node = await embedded(t);
  const [ada, bob] = [0, 1].map(() => new Repo({ storage: new AspenStorageAdapter(node) }));
  const hers = ada.create({ title: 'Tea' });
  await ada.flush();
  const his = await bob.find(hers.url);
  for (let n = 0; n < 3; ++n) {
    hers.change((doc) => { doc.ada = n; });
    his.change((doc) => { doc.bob = n; });
    await Promise.all([ada.flush(), bob.flush()]);
  }
  assert.deepEqual(await stored(node, hers).json(), { title: 'Tea', ada: 2, bob: 2 });
  await new AspenStorageAdapter(node).removeRange([hers.documentId]);
  assert.deepEqual(await node.docs.list(), []);
  await assert.rejects(bob.find(generateAutomergeUrl()), /unavailable/);
  await new Promise((resolve) => setTimeout(resolve, 200)); // a Repo saves once more, 100 ms after a change
});

test('a flushed edit is stored, also if the document was deleted meanwhile', async (t) => {
  const node = await embedded(t);
  const filler = randomBytes(4000).toString('hex'); // a Repo saves a small document whole
  const ada = new Repo({ storage: new AspenStorageAdapter(node) });
  const bob = new Repo({ storage: new AspenStorageAdapter(node), network: [new AspenSyncAdapter(node)] });
  const { url } = ada.create({ filler });
  await ada.flush();
  for (const repo of [ada, bob]) {
    const handle = await repo.find(url);
    for (let n = 0; n < 3; ++n) {
      if (n > 0) await stored(node, handle).delete();
      handle.change((doc) => { doc.n = n; });
      await (n < 2 ? repo.flush() : repo.shutdown());
      assert.deepEqual(await stored(node, handle).json(), { filler, n });
    }
  }
  await new Promise((resolve) => setTimeout(resolve, 200));
});

test('a Repo without storage leaves no edit unsent when it shuts down or its node closes', async (t) => {
  const { nodes: [node], ticket } = await network(t, 1);
  for (const synced of [false, true]) {
    for (const ending of ['shutdown', 'close', 'shutdown and close']) {
      const client = closing(t, await aspen.connect(ticket));
      const repo = new Repo({ network: [new AspenSyncAdapter(client, { onError: assert.ifError })] });
      const handles = [repo.create({ n: 1 }), repo.create({ n: 1 })];
      if (synced) await until(async () => (await valueOf(node, handles[1])).n, 'the documents');
      for (const n of [2, 3]) for (const handle of handles) handle.change((doc) => { doc.n = n; });
      await repo.flush();
      if (ending.includes('shutdown')) await repo.shutdown();
      if (ending.includes('close')) await client.close();
      for (const handle of handles) {
        if (ending === 'shutdown') await until(async () => (await valueOf(node, handle)).n === 3, 'the edit');
        assert.deepEqual(await valueOf(node, handle), { n: 3 }, `${ending}, ${synced}`);
      }
    }
  }
});

test('the cluster is a peer that follows other writers, survives a failure and reports a refusal', async (t) => {
  const node = await embedded(t);
  const errors = [];
  const adapter = new AspenSyncAdapter(node, { onError: (error) => errors.push(error.code) });
  const repo = await connected(t, adapter);
  await assert.rejects(repo.find(generateAutomergeUrl()), /unavailable/);
  const handle = repo.create({ a: 1 });
  await until(async () => (await valueOf(node, handle)).a, 'the document');
  await stored(node, handle).set('/b', 2);
  await until(() => handle.doc().b, 'the change of another writer');

  await node.plugins.unload('docs');
  handle.change((doc) => { doc.c = 3; });
  await stored(node, handle).set('/d', 4);
  await until(async () => handle.doc().d && (await valueOf(node, handle)).c, 'a new connection');

  handle.change((doc) => { doc.image = randomBytes(6 << 20); });
  await until(() => errors.includes('LIMIT_EXCEEDED'), 'the refusal', 120_000);
  const other = repo.create({ e: 5 });
  await stored(node, handle).set('/f', 6);
  await until(async () => handle.doc().f && (await valueOf(node, other)).e, 'later changes');
  assert.deepEqual(await stored(node, handle).json(), { a: 1, b: 2, c: 3, d: 4, f: 6 });
});

test('a reader follows a document, and cannot change it', async (t) => {
  const { nodes: [node] } = await network(t, 1);
  const handle = (await connected(t, new AspenSyncAdapter(node))).create({ a: 1 });
  await until(async () => (await valueOf(node, handle)).a, 'the document');
  const ticket = await node.ticket({ allow: ['kv-read:docs/.plugin', 'kv-read:docs/repo/'] });
  const errors = [];
  const reader = new AspenSyncAdapter(closing(t, await aspen.connect(ticket)), { onError: (error) => errors.push(error.code) });
  const copy = await (await connected(t, reader)).find(handle.url);
  copy.change((doc) => { doc.a = 2; });
  await until(() => errors.includes('PERMISSION_DENIED'), 'the refusal');
  assert.deepEqual(await stored(node, handle).json(), { a: 1 });
});

test('peers ignore other messages on their channels, and catch up after a reconnect', async (t) => {
  const node = await embedded(t);
  const adapters = [new AspenPeerAdapter(node), new AspenPeerAdapter(node)];
  const [ada, bob] = await Promise.all(adapters.map((adapter) => connected(t, adapter)));
  await node.publishMany('repo/all', ['', 'null\n', '{"kind":"hello","peerId":"x","session":"a b"}\n']);
  const hers = ada.create({ a: 1 });
  const his = await bob.find(hers.url);
  bob.networkSubsystem.disconnect();
  hers.change((doc) => { doc.b = 2; });
  his.change((doc) => { doc.c = 3; });
  bob.networkSubsystem.reconnect();
  await until(() => hers.doc().c && his.doc().b, 'both changes');
  assert.deepEqual(ada.peers, [bob.peerId]);
});

test('a node closes after the calls that a new Repo starts by itself', async (t) => {
  const node = await embedded(t);
  const id = new Repo({ storage: new AspenStorageAdapter(await node.createStore('orders')) }).storageId();
  await node.close();
  assert.equal((await id).length, 36);
});

test('the adapters stay in their store', async (t) => {
  const node = await embedded(t);
  const [orders, other] = [await node.createStore('orders'), node.store('')];
  const writer = new Repo({ storage: new AspenStorageAdapter(orders) });
  const handle = writer.create({ title: 'Tea' });
  await writer.flush();
  const follower = await connected(t, new AspenSyncAdapter(orders));
  assert.deepEqual((await follower.find(handle.url)).doc(), { title: 'Tea' });
  assert.deepEqual(await other.docs.list(), []);

  const met = [];
  for (const [peerId, store] of [['stranger', other], ['ada', orders], ['bob', orders]]) {
    const adapter = new AspenPeerAdapter(store).on('peer-candidate', (peer) => met.push(`${peerId} ${peer.peerId}`));
    t.after(() => adapter.disconnect());
    adapter.connect(peerId);
    await adapter.whenReady();
  }
  await until(() => met.length >= 2, 'the peers');
  assert.deepEqual(met.sort(), ['ada bob', 'bob ada']);
});

test('examples/editor merges the edits of two people', async (t) => {
  const { nodes: [node], ticket } = await network(t, 1);
  const folder = directory(t);
  fs.mkdirSync(path.join(folder, 'node_modules'));
  fs.symlinkSync(path.join(modules, '@automerge'), path.join(folder, 'node_modules/@automerge'));
  fs.symlinkSync(path.join(here, '../node_modules/aspen'), path.join(folder, 'node_modules/aspen'));
  fs.copyFileSync(path.join(root, 'examples/editor/editor.mjs'), path.join(folder, 'editor.mjs'));
  const start = (...given) => {
    const child = spawn(process.execPath, ['editor.mjs', ...given],
      { cwd: folder, env: { ...process.env, ASPEN_TICKET: ticket }, stdio: ['pipe', 'pipe', 'inherit'] });
    t.after(() => child.kill('SIGKILL'));
    let out = '';
    child.stdout.on('data', (data) => (out += data));
    return { child, types: (line) => child.stdin.write(`${line}\n`), sees: (text) => until(() => out.match(text), text, 60_000) };
  };
  const ada = start();
  const [, url, id] = await ada.sees(/(automerge:(\w+))\n/);
  const bob = start(url);
  ada.types('We meet on Monday.');
  await bob.sees('We meet on Monday.');
  bob.types('/offline\ns/meet/eat/');
  await bob.sees('We eat on Monday.');
  ada.types('s/Monday/Friday/');
  await ada.sees('We meet on Friday.');
  bob.types('/online');
  await Promise.all([ada.sees('We eat on Friday.'), bob.sees('We eat on Friday.')]);
  ada.types('Bye.');
  const exits = [ada, bob].map(({ child }) => child.stdin.end() && once(child, 'exit'));
  assert.deepEqual(await Promise.all(exits), [[0, null], [0, null]]);
  assert.deepEqual(await node.docs.open(`repo/${id}`).json(), { text: 'We eat on Friday.\nBye.\n' });
});
