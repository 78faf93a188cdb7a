// What the guest programs share. Each needs $ASPEN_TICKET, and prints "ok".
const assert = require('node:assert/strict');
const { mkdtempSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { setTimeout: sleep } = require('node:timers/promises');

exports.directory = () => `${mkdtempSync(`${tmpdir()}/aspen-guest-`)}/data`;

exports.until = async (condition) => {
  for (const end = Date.now() + 60_000; !await condition(); await sleep(20)) assert.ok(Date.now() < end, `${condition}`);
};

exports.resultOf = async (node, kind, payload = null) =>
  (await node.jobs.submit(kind, payload, { attemptsMax: 1 })).result({ timeoutMs: 60_000 });

exports.main = (run) => run().then(() => console.log('ok'), (error) => {
  console.log(error);
  process.exitCode = 1;
}).then(() => process.exit());
