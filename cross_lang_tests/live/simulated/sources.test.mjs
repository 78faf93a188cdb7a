// Every clock and random source follows the seed or is reported, and synchronous work is not taken for a thread.
import assert from 'node:assert/strict';
import { createHook } from 'node:async_hooks';
import crypto from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import os from 'node:os';
import { test } from 'node:test';
import { scheduler } from 'node:timers/promises';
import zlib from 'node:zlib';

const early = { setTimeout, setImmediate, randomBytes: crypto.randomBytes };  // as a library that loads before aspen
const { simulate } = await import('aspen/simulation');

const DAY_MS = 86_400_000;
const { webcrypto } = crypto;
const days = new Intl.DateTimeFormat('en-US', { timeZone: 'UTC' });

const CLOCKS_MS = {
  'Date': () => Number(new Date()),
  'performance.now': () => performance.now(),
  'performance.timeOrigin': () => performance.timeOrigin + performance.now(),
  'performance.mark': () => performance.mark('now').startTime,
  'hrtime': () => Number(process.hrtime.bigint()) / 1e6,
  'os.uptime': () => os.uptime() * 1000,
  'Intl format': () => Date.parse(days.format()),
  'Intl formatToParts': () => Date.parse(days.formatToParts().map(({ value }) => value).join('')),
};
const RANDOM = {
  'Math.random': Math.random,
  'getRandomValues': () => crypto.getRandomValues(new Uint8Array(8)),
  'the global getRandomValues': () => (globalThis.crypto ?? webcrypto).getRandomValues(new BigUint64Array(1)),
  "the prototype's getRandomValues": () => Object.getPrototypeOf(webcrypto).getRandomValues.call(webcrypto, new Uint8Array(8)),
  'randomUUID': () => webcrypto.randomUUID(),
  'randomBytes': () => crypto.randomBytes(8).toString('hex'),
};

test('clocks', (t) => simulate(t, async (simulation) => {
  const before = Object.values(CLOCKS_MS).map((read) => read());
  await scheduler.wait(DAY_MS);
  assert.deepEqual(Object.keys(CLOCKS_MS).filter((name, at) => Math.round(CLOCKS_MS[name]() - before[at]) !== DAY_MS), []);
  assert.ok(Math.abs(performance.timeOrigin + performance.now() - Date.now()) < 2);
  simulation.note([before, process.cpuUsage().user]);
}, { seeds: 1 }));

test('random sources', async (t) => {
  const runs = [];
  await simulate(t, () => runs.push(Object.values(RANDOM).map((read) => String(read()))), { seeds: '1..2' });
  assert.deepEqual(Object.keys(RANDOM).filter((_, at) => runs[0][at] !== runs[1][at] || runs[0][at] === runs[2][at]), []);
});

test('synchronous work, real immediates and a first require replay', (t) => simulate(t, async (simulation) => {
  writeFileSync(new URL('drawing.cjs', import.meta.url), 'Math.random()');
  createRequire(import.meta.url)('./drawing.cjs');
  for (let turn = 0; turn < 5; ++turn) await new Promise((resolve) => early.setImmediate(resolve));
  await scheduler.yield();
  assert.equal(simulation.nowMs, 0);
  simulation.note([crypto.pbkdf2Sync('a', 'b', 1, 8, 'sha256'), zlib.gunzipSync(zlib.gzipSync('a')), Math.random()]);
}, { seeds: 1 }));

for (const [name, body, text] of [
  ['an early setTimeout', () => new Promise((resolve) => early.setTimeout(resolve, 10)), /real timer/],
  ['an early randomBytes with a callback', () => new Promise((resolve) => early.randomBytes(8, resolve)), /real random/],
  ['a new key', () => crypto.generateKeyPairSync('ed25519'), /real random/],
  ['pbkdf2', () => new Promise((resolve) => crypto.pbkdf2('a', 'b', 1, 8, 'sha256', resolve)), /background thread/],
  ['digest', () => webcrypto.subtle.digest('SHA-256', Buffer.alloc(1)), /background thread/],
  ['gzip', () => new Promise((resolve) => zlib.gzip('a', resolve)), /background thread/],
]) {
  test(`reported: ${name}`, (t) => assert.rejects(simulate(t, body, { seeds: '1:none' }), text));
}

// In Node.js 26.15 the synchronous call makes no async resource, so only its effect can be seen.
test('reported: an early randomBytes', (t) => {
  let isVisible = false;
  const hook = createHook({ init() { isVisible = true; } }).enable();
  early.randomBytes(8);
  hook.disable();
  const body = (simulation) => simulation.note(early.randomBytes(8).toString('hex'));
  return assert.rejects(simulate(t, body, { seeds: 1 }), isVisible ? /real random/ : /does not replay/);
});
