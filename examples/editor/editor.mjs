// A line editor for one text that several people share. README.md shows a session.
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';

import { Repo, splice } from '@automerge/automerge-repo';
import * as aspen from 'aspen';
import { AspenSyncAdapter } from 'aspen/automerge';

/** @import { AutomergeUrl, DocHandle } from '@automerge/automerge-repo' */

const node = await aspen.connect(undefined, { defaults: '0.5' });
const repo = new Repo({ network: [new AspenSyncAdapter(node)] });
const url = /** @type {AutomergeUrl | undefined} */ (process.argv[2]);
/** @type {DocHandle<{ text: string }>} */
const handle = url ? await repo.find(url) : repo.create({ text: '' });

/** Waits until the cluster has every edit. */
async function store() {
  const data = await repo.export(handle.url);
  if (data) await node.docs.open(`repo/${handle.documentId}`).apply(data);
}

async function goOffline() {
  repo.networkSubsystem.disconnect();
  do await sleep(1); while (repo.peers.length > 0); // the adapter takes the edits so far with it
}

function show() {
  // Another person's control characters must not reach this terminal.
  console.log(`--\n${handle.doc().text.replace(/[^\P{Cc}\n]/gu, '?')}--`);
}

/** @param {string} line */
function edit(line) {
  const [, old, replacement] = /^s\/([^/]+)\/([^/]*)\/?$/.exec(line) ?? [];
  const { text } = handle.doc();
  if (old === undefined) handle.change((/** @type {object} */ doc) => splice(doc, ['text'], text.length, 0, `${line}\n`));
  else if (!text.includes(old)) console.log('not found');
  else handle.change((/** @type {object} */ doc) => splice(doc, ['text'], text.indexOf(old), old.length, replacement));
}

await store();
console.log(handle.url);
show();
handle.on('change', show);
for await (const line of createInterface({ input: process.stdin })) {
  if (line === '/offline') await goOffline();
  else if (line === '/online') repo.networkSubsystem.reconnect();
  else edit(line);
}
await store();
await repo.shutdown();
await node.close();
process.exit(); // the Repo leaves timers behind
