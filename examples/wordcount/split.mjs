// Serves words.split: text in, a list of lower-case words out.
import * as aspen from 'aspen';

// Explicit ranges, because \p{L} depends on the runtime's version of Unicode.
const WORD = /[0-9A-Za-z\u00c0-\u00d6\u00d8-\u00f6\u00f8-\u1fff\u3040-\ud7a3]{1,64}/g;
const CASED = /[A-Z\u00c0-\u04ff]/g;

const node = await aspen.connect(undefined, { defaults: '0.5' });
await node.serve('words', {
  split: (text) => (String(text).match(WORD) ?? []).map((word) => word.replace(CASED, (c) => c.toLowerCase())),
});
console.log(node.id);
