// Replays editing histories through the cluster in ASPEN_TICKET, and compares the result with their recorded text.
//
// usage: node layers/docs/tests/replay.mjs TRACE.json.gz...     (after `make demo` and `scripts/setup --lint`)
//
// The format is that of github.com/josephg/editing-traces. Each writer has its own node and copy. Each transaction
// becomes one change. A writer stores 20 at once, or fewer when another needs them, and gets others' only from the cluster.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { gunzipSync } from 'node:zlib';

const requireIn = (folder) => createRequire(new URL(`../../../build/${folder}/`, import.meta.url));
const aspen = requireIn('demo/node')('aspen');
const A = requireIn('automerge-js')('@automerge/automerge');
const patience = { timeoutMs: 120_000 };
const UNSENT_MAX = 20;

// It uses Automerge's backend, because the usual interface builds the whole text again after each change.
class Writer {
  #has = new Set();
  #unsent = [];
  #fetched = A.getBackend(A.init()).fork();

  constructor(document, base) {
    this.document = document;
    this.doc = A.getBackend(base).fork();
    this.text = this.doc.get('_root', 'text');
  }

  async store() {
    if (this.#unsent.length === 0) return;
    assert.equal((await this.document.apply(Buffer.concat(this.#unsent.splice(0)), patience)).waiting, 0);
  }

  // Takes exactly the changes that the transaction's author had seen.
  async #catchUp(parents, { txns, hashes, writers }) {
    const lacking = [];
    for (const open = [...parents]; open.length > 0;) {
      const index = open.pop();
      if (this.#has.has(index)) continue;
      this.#has.add(index);
      lacking.push(hashes[index]);
      open.push(...txns[index].parents);
    }
    if (lacking.length === 0) return;
    if (this.#fetched.getMissingDeps(lacking).length > 0) {
      for (const writer of writers) if (writer !== this) await writer.store();
      this.#fetched.loadIncremental((await this.document.changes(this.#fetched.getHeads(), patience)).data);
    }
    this.doc.applyChanges(lacking.map((hash) => this.#fetched.getChangeByHash(hash)));
  }

  async perform(index, history) {
    const { parents = [], patches } = history.txns[index];
    await this.#catchUp(parents, history);
    for (const [position, deleted, inserted] of patches) this.doc.splice(this.text, position, deleted, inserted);
    history.hashes[index] = this.doc.commit() ?? this.doc.emptyChange();
    this.#has.add(index);
    if (this.#unsent.push(this.doc.getLastLocalChange()) === UNSENT_MAX) await this.store();
  }
}

async function replay(file) {
  const { txns, endContent, numAgents = 1 } = JSON.parse(gunzipSync(readFileSync(file)));
  const [name, base, began] = [`traces/${crypto.randomUUID()}`, A.from({ text: '' }), Date.now()];
  const nodes = await Promise.all(Array.from({ length: numAgents + 1 }, () => aspen.connect()));
  const [reader, ...documents] = nodes.map((node) => node.docs.open(name));
  await documents[0].apply(A.save(base));
  const writers = documents.map((document) => new Writer(document, base));
  const history = { txns, hashes: [], writers };
  for (const [index, { agent = 0 }] of txns.entries()) await writers[agent].perform(index, history);
  for (const writer of writers) await writer.store();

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
