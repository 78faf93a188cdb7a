// Automerge's own libraries, which layers/docs/setup installs, and helpers for the tests of documents.
import { createHash } from 'node:crypto';
import path from 'node:path';
import { pathToFileURL } from 'node:url';

export const root = path.resolve(process.env.ASPEN_FIXTURES, '../..');
export const modules = path.join(root, 'build/automerge-js/node_modules');
export const importInstalled = (file) => import(pathToFileURL(path.join(modules, file)));
export const A = await importInstalled('@automerge/automerge/dist/mjs/entrypoints/fullfat_node.js');

// Repeatable numbers from 0 to before `bound`.
export function dice(seed) {
  let count = 0;
  return (bound) => createHash('sha256').update(`${seed} ${count++}`).digest().readUInt32BE() % bound;
}

// One random edit of `text`, and its change.
export function type(doc, roll) {
  const at = roll(doc.text.length + 1);
  const deleted = Math.min(roll(3), doc.text.length - at);
  const edited = A.change(doc, (draft) => A.splice(draft, ['text'], at, deleted, 'aé語 z'.slice(roll(5))));
  return [edited, A.getLastLocalChange(edited)];
}

export const leb = (n) => (n < 128 ? [n] : [n % 128 + 128, ...leb(Math.floor(n / 128))]);

// A chunk with a correct checksum.
export function chunk(kind, body) {
  const summed = Buffer.concat([Buffer.from([kind, ...leb(body.length)]), Buffer.from(body)]);
  const checksum = createHash('sha256').update(summed).digest().subarray(0, 4);
  return Buffer.concat([Buffer.from('856f4a83', 'hex'), checksum, summed]);
}

export const bodyOf = (bytes) => Buffer.from(bytes.subarray(10 + bytes.subarray(9).findIndex((byte) => byte < 128)));
