// Emits each warning once per process. Keys may come from data, so their number and length are bounded.
'use strict';

const SUBJECTS_MAX = 1000;
const KEYS_MAX = 32;  // of one subject
const CHARACTERS_MAX = 600;

/** @type {Map<string, Set<string>>} the keys by subject */
const warned = new Map();

/** @type {(code: string, subject: string, key: string, message: string) => void} */
function warnOnce(code, subject, key, message) {
  if (!warned.has(subject) && warned.size < SUBJECTS_MAX) warned.set(subject, new Set());
  const keys = warned.get(subject);
  const short = key.slice(0, CHARACTERS_MAX);
  if (keys === undefined || keys.has(short) || keys.size >= KEYS_MAX) return;
  keys.add(short);
  process.emitWarning(`${subject}: ${message}`.slice(0, CHARACTERS_MAX).replace(/\p{Cc}/gu, '?'), 'AspenWarning', code);
}

module.exports = { warnOnce };
