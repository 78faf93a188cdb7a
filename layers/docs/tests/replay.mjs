// Replays editing histories through the cluster in ASPEN_TICKET, and compares the result with their recorded text.
//
// usage: node layers/docs/tests/replay.mjs TRACE.json.gz...     (after `make demo` and `scripts/setup --lint`)
//
// The format is that of github.com/josephg/editing-traces. Each writer has its own node and copy. It stores each
// transaction as one change, and gets the other writers' changes only from the cluster.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { gunzipSync } from 'node:zlib';

const requireIn = (folder) => createRequire(new URL(`../../../build/${folder}/`, import.meta.url));
const aspen = requireIn('demo/node')('aspen');
const A = requireIn('automerge-js')('@automerge/automerge');
const patience = { timeoutMs: 120_000 };

class Writer {
  #has = new Set();
  #fetched = A.init();

  constructor(document, base) {
    this.document = document;
    this.doc = A.clone(base);
  }

  // Takes exactly the changes that the transaction's author had seen.
  async #catchUp(parents, txns, hashes) {
    const lacking = [];
    for (const open = [...parents]; open.length > 0;) {
      const index = open.pop();
      if (this.#has.has(index)) continue;
      this.#has.add(index);
      lacking.push(hashes[index]);
      open.push(...txns[index].parents);
    }
    if (lacking.length === 0) return;
    this.#fetched = A.loadIncremental(this.#fetched, (await this.document.changes(A.getHeads(this.#fetched), patience)).data);
    [this.doc] = A.applyChanges(this.doc, lacking.map((hash) => A.getBackend(this.#fetched).getChangeByHash(hash)));
  }

  async perform(index, txns, hashes) {
    await this.#catchUp(txns[index].parents ?? [], txns, hashes);
    const before = this.doc;
    this.doc = A.change(before, (doc) => {
      for (const [position, deleted, inserted] of txns[index].patches) A.splice(doc, ['text'], position, deleted, inserted);
    });
    if (this.doc === before) this.doc = A.emptyChange(before);
    this.#has.add(index);
    [hashes[index]] = A.getHeads(this.doc);
    assert.equal((await this.document.apply(A.getLastLocalChange(this.doc), patience)).waiting, 0);
  }
}

async function replay(file) {
  const { txns, endContent, numAgents = 1 } = JSON.parse(gunzipSync(readFileSync(file)));
  const [name, base, began] = [`traces/${crypto.randomUUID()}`, A.from({ text: '' }), Date.now()];
  const nodes = await Promise.all(Array.from({ length: numAgents + 1 }, () => aspen.connect()));
  const [reader, ...documents] = nodes.map((node) => node.docs.open(name));
  await documents[0].apply(A.save(base));
  const [writers, hashes] = [documents.map((document) => new Writer(document, base)), []];
  for (const [index, { agent = 0 }] of txns.entries()) await writers[agent].perform(index, txns, hashes);

  const replayed = Date.now();
  assert.equal((await reader.json(patience)).text, endContent);
  const read = Date.now();
  assert.equal(A.load(await reader.save(patience)).text, endContent);
  const [stored, compacted] = [await reader.info(), await reader.compact(patience)];
  console.log(`${file}: ${stored.changes} changes by ${numAgents} in ${(replayed - began) / 1000} s end in the recorded ` +
    `${endContent.length} characters; ${stored.bytes} bytes stored, ${compacted.bytes} compacted; first read ${read - replayed} ms`);
  await reader.delete();
  await Promise.all(nodes.map((node) => node.close()));
}

assert.ok(process.argv.length > 2, 'name a trace');
for (const file of process.argv.slice(2)) await replay(file);
