import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import test from 'node:test';
import { deflateRawSync } from 'node:zlib';

import * as aspen from 'aspen';

import { A, bodyOf, chunk, dice, leb, type } from './automerge.mjs';
import { closing, embedded, network, rejects } from './help.mjs';

const slow = { timeoutMs: 120_000 };
const edited = (doc, edit) => A.change(A.clone(doc), edit);
const last = A.getLastLocalChange;
const keysOf = async (node, name) => {
  const keys = [];
  for await (const { key } of node.kv.range({ prefix: `docs/${name}#` })) keys.push(String(key));
  return keys;
};

async function clients(t, count) {
  const { ticket } = await network(t, 1);
  return Promise.all(Array.from({ length: count }, async () => closing(t, await aspen.connect(ticket))));
}

test('a document is merged, viewed, watched, listed and deleted', async (t) => {
  const node = await embedded(t);
  const document = node.docs.open('team/notes');
  const first = A.from({
    text: 'a"\\\n\u0001😀', count: new A.Counter(2), when: new Date(5), bytes: Uint8Array.of(1, 2), nan: NaN, list: [{}],
  });
  const [changes, values] = [document.watch(), document.watch({ json: true })];
  const info = await document.apply(A.save(first));
  const value = { text: first.text, count: 2, when: 5, bytes: [1, 2], nan: null, list: [{}] };
  assert.deepEqual([info.heads, await document.json(), (await values.next()).value.value], [A.getHeads(first), value, value]);

  let follower = A.load((await changes.next()).value.data);
  const second = edited(first, (doc) => doc.count.increment(3));
  await document.apply(A.saveBundle(second, A.getHeads(second)));
  follower = A.loadIncremental(follower, (await changes.next()).value.data);
  assert.equal(follower.count.value, 5);
  assert.deepEqual((await document.changes(info.heads)).data, Buffer.from(last(second)));

  const before = await keysOf(node, 'team/notes');
  await document.apply(A.getAllChanges(second));
  assert.deepEqual(await keysOf(node, 'team/notes'), before);
  await document.set('/list/0/a~1b', 'x');
  await document.unset('/text');
  assert.deepEqual(A.load(await document.save()).list, [{ 'a/b': 'x' }]);
  assert.deepEqual(await node.docs.list('team/'), [await document.info()]);

  await values.return();
  assert.ok(await document.delete());
  await rejects((async () => { for await (const update of changes) assert.ok(update.data); })(), { code: 'NOT_FOUND' });
  assert.deepEqual(await keysOf(node, 'team/notes'), []);
});

test('a list has every document, however many keys each has', async (t) => {
  const node = await embedded(t);
  const names = ['a b', 'a', 'a$', ...Array.from({ length: 1010 }, (_, i) => `b/${1000 + i}`)];
  for (let i = 0; i < names.length; i += 100) {
    await Promise.all(names.slice(i, i + 100).map((name) => node.docs.open(name).set('/n', 1, slow)));
  }
  await node.kv.put('docs/other', '');
  assert.deepEqual((await node.docs.list()).map(({ name }) => name), names);
  assert.deepEqual((await node.docs.list('a')).length, 3);
});

test('damaged and oversized changes fail their own call, and are not stored', async (t) => {
  const node = await embedded(t);
  const document = node.docs.open('notes');
  const base = A.from({ text: 'tea' });
  const info = await document.apply(A.save(base));
  const good = Buffer.from(last(edited(base, (doc) => { doc.n = 1; })));
  const flipped = Buffer.from(good);
  flipped[good.length - 1] ^= 1;
  const elsewhere = A.decodeChange(good);
  elsewhere.ops[0].obj = `99@${elsewhere.actor}`;
  const skipping = { ...A.decodeChange(good), seq: 3 };
  const reversed = A.decodeChange(last(edited(base, (doc) => A.mark(doc, ['text'], { start: 1, end: 2 }, 'bold', true))));
  reversed.ops[1].elemId = '_head';
  const senseless = [elsewhere, skipping, reversed].map((change) => A.encodeChange(change));
  for (const bad of [Buffer.from('garbage'), good.subarray(0, -1), flipped, ...senseless]) {
    await rejects(document.apply([last(edited(base, (doc) => { doc.m = 1; })), bad]), { code: 'BAD_REQUEST', applied: 'no', message: /`notes`/ });
    await rejects(node.docs.open('new').apply([A.save(base), bad]), { code: 'BAD_REQUEST' });
  }

  const run = [...leb(2 ** 40), 1];
  const oversized = [
    [chunk(1, [0, 1, 7, 1, 1, 0, 0, 0, 1, 0x42, run.length, ...run]), /2000000 operations/],
    [chunk(2, deflateRawSync(Buffer.alloc(129 << 20), { level: 1 })), /128 MiB/],
    [Buffer.alloc(33 << 20), /32 MiB/],
    [last(edited(base, (doc) => { doc.image = randomBytes(6 << 20); })), /6 MiB/],
  ];
  for (const [bad, message] of oversized) await rejects(document.apply(bad, slow), { code: 'LIMIT_EXCEEDED', message });
  assert.deepEqual([await node.docs.list(), await document.json()], [[info], { text: 'tea' }]);
  assert.equal((await document.apply(good)).changes, 2);
});

test('whatever is accepted of chunks that are damaged under a correct checksum loads again', async (t) => {
  const node = await embedded(t);
  const roll = dice('mutations');
  const base = A.change(A.init('aa'), { time: 0 }, (doc) => {
    Object.assign(doc, { text: 'green tea', list: [1, { a: 2 }], count: new A.Counter(1) });
  });
  const next = A.change(A.clone(base, 'bb'), { time: 0 }, (doc) => {
    A.splice(doc, ['text'], 2, 3, 'xy');
    doc.count.increment(2);
    doc.list[1].a = [];
    delete doc.list[0];
  });
  const marked = A.change(A.clone(base, 'cc'), { time: 0 }, (doc) => A.mark(doc, ['text'], { start: 1, end: 3 }, 'bold', true));
  const samples = [last(next), last(next), last(marked), A.save(next), A.saveBundle(next, A.getHeads(next))];
  const outcomes = { accepted: 0, refused: 0 };
  for (let i = 0; i < Number(process.env.ASPEN_DOCS_MUTATIONS ?? 100); ++i) {
    const [sample, document] = [samples[i % samples.length], node.docs.open(`d${i}`)];
    const body = bodyOf(sample);
    for (let n = roll(2); n >= 0; --n) body[roll(body.length)] = roll(2) ? roll(8) : roll(256);
    try {
      await document.apply([A.save(base), chunk(sample[8], body)]);
    } catch (error) {
      assert.match(error.code, /BAD_REQUEST|LIMIT_EXCEEDED/);
      outcomes.refused++;
      continue;
    }
    outcomes.accepted++;
    await document.json();
    assert.deepEqual((await document.compact()).heads, A.getHeads(A.load(await document.save())), `case ${i}`);
  }
  assert.ok(outcomes.accepted > 0 && outcomes.refused > 0);
  t.diagnostic(JSON.stringify(outcomes));
});

test('a document that is too deep for the JSON view is still stored', async (t) => {
  const document = (await embedded(t)).docs.open('deep');
  const ops = Array.from({ length: 3000 }, (_, i) => ({ action: 'makeMap', obj: i ? `${i}@aa` : '_root', key: 'k', pred: [] }));
  await document.apply(A.encodeChange({ actor: 'aa', seq: 1, startOp: 1, time: 0, deps: [], ops }), slow);
  await rejects(document.json(), { code: 'LIMIT_EXCEEDED', message: /128 levels/ });
  assert.equal((await document.compact(slow)).changes, 1);
});

test('of two changes with one actor and sequence number, one is refused, also on two nodes at once', async (t) => {
  const nodes = await clients(t, 2);
  for (let round = 0; round < 10; ++round) {
    const documents = nodes.map((node) => node.docs.open(`copied${round}`));
    const saved = A.save(A.from({ by: 'nobody' }));
    await Promise.all(documents.map((document) => document.apply(saved)));
    const edit = (actor, by) => last(A.change(A.load(saved, { actor }), (doc) => { doc.by = by; }));
    const results = await Promise.allSettled(documents.map((document, i) => document.apply(edit('aa', i))));
    const loser = results.findIndex(({ status }) => status === 'rejected');
    assert.match(results[loser].reason.message, /its own actor id/);
    for (const document of documents) assert.deepEqual(await document.json(), { by: 1 - loser });
    assert.equal((await documents[loser].apply(edit(undefined, loser))).heads.length, 2);
  }
});

test('compaction keeps the changes that arrive meanwhile, and those that wait', async (t) => {
  const [first, second, compactor, reader] = (await clients(t, 4)).map((node) => node.docs.open('notes'));
  const base = A.from({ text: '' });
  const withheld = edited(base, (doc) => { doc.a = 1; });
  const early = edited(withheld, (doc) => { doc.b = 2; });
  assert.equal((await first.apply([A.save(base), last(early)])).waiting, 1);

  let [writing, compactions] = [true, 0];
  const compacting = (async () => { for (; writing; ++compactions) await compactor.compact(slow); })();
  const docs = await Promise.all([first, second].map(async (document, seed) => {
    const roll = dice(seed);
    let doc = A.clone(base), change;
    for (let i = 0; i < 60; ++i) {
      [doc, change] = type(doc, roll);
      await document.apply(change, slow);
    }
    return doc;
  }));
  writing = false;
  await compacting;
  assert.ok(compactions > 0);
  const merged = [...docs, early].reduce((all, doc) => A.merge(all, doc));
  assert.deepEqual((await reader.apply(last(withheld))).heads, A.getHeads(merged));
  for (const document of [first, second, compactor, reader]) assert.deepEqual(await document.json(), A.toJS(merged));
});

test('writes compact a document, and a large change is stored in pieces', async (t) => {
  const [node, other] = await clients(t, 2);
  const [document, follower] = [node.docs.open('notes'), other.docs.open('notes')];
  for (let n = 0; n < 510; ++n) await document.set('/n', n);
  assert.ok((await keysOf(node, 'notes')).length < 20);
  assert.deepEqual(await follower.json(), { n: 509 });
  const large = A.change(A.init(), (doc) => { doc.image = randomBytes(2 << 20); });
  const info = await document.apply(last(large), slow);
  assert.deepEqual((await keysOf(node, 'notes')).map((key) => key.split('#')[1]), ['a00', 'a01', 'a02', 'h']);
  assert.deepEqual(A.getHeads(A.load(await follower.save(slow))), info.heads);
});

test('a waiting change that turns out to be damaged can be dropped', async (t) => {
  const document = (await embedded(t)).docs.open('notes');
  const base = A.from({ a: 1 });
  const bad = { ...A.decodeChange(last(edited(base, (doc) => { doc.b = 2; }))), seq: 5 };
  await document.apply(A.encodeChange(bad));
  await rejects(document.apply(A.save(base)), { code: 'BAD_REQUEST', message: /--drop-waiting/ });
  await document.compact({ dropWaiting: true });
  await document.apply(A.save(base));
  assert.deepEqual(await document.json(), { a: 1 });
});

// Syncs until the peer is silent. The message with the number `cut` is lost, and with it the connection.
async function converse(document, peer, cut = Infinity) {
  let count = 0;
  for (;;) {
    let message;
    [peer.state, message] = A.generateSyncMessage(peer.doc, peer.state);
    if (!message) return count;
    const answer = count++ === cut ? undefined : await document.sync(message);
    if (!answer || count++ === cut) peer.state = A.decodeSyncState(A.encodeSyncState(peer.state));
    else [peer.doc, peer.state] = A.receiveSyncMessage(peer.doc, peer.state, answer);
    assert.ok(count <= 16, 'the sync does not end');
  }
}

test('a sync that is cut at each message in turn ends with equal heads', async (t) => {
  const node = await embedded(t);
  for (let cut = 0, count = Infinity; cut < count; ++cut) {
    const [document, roll, base] = [node.docs.open(`cut${cut}`), dice('sync'), A.from({ text: '' })];
    let [ours, theirs] = [A.clone(base), A.clone(base)];
    for (let i = 0; i < 20; ++i) [[ours], [theirs]] = [type(ours, roll), type(theirs, roll)];
    await document.apply(A.save(theirs));
    const peer = { doc: ours, state: A.initSyncState() };
    count = await converse(document, peer, cut);
    assert.deepEqual([(await document.info()).heads, A.getHeads(peer.doc).length], [A.getHeads(peer.doc), 2]);
  }
});

test('a side that returns empty or from an older backup gets the whole document again', async (t) => {
  const node = await embedded(t);
  const old = A.from({ a: 1 });
  const full = edited(old, (doc) => { doc.b = 2; });
  const peer = { doc: A.clone(full), state: A.initSyncState() };
  await converse(node.docs.open('notes'), peer);
  for (const backup of [A.init(), old]) {
    const returned = { doc: A.clone(backup), state: A.decodeSyncState(A.encodeSyncState(peer.state)) };
    await converse(node.docs.open('notes'), returned);
    assert.deepEqual(A.toJS(returned.doc), { a: 1, b: 2 });
  }
  for (const backup of [A.init(), old]) {
    await node.docs.open('notes').delete();
    await node.docs.open('notes').apply(A.save(backup));
    peer.doc = A.change(peer.doc, (doc) => { doc.b++; }); // with the state of its running session
    await converse(node.docs.open('notes'), peer);
    assert.deepEqual(await node.docs.open('notes').json(), A.toJS(peer.doc));
  }
});
