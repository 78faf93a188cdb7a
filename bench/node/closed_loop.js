// The options and the measuring loop of the Node loads. bench/measuring/harness.py describes what they print.
'use strict';

const { parseArgs } = require('node:util');

const BODY = Buffer.from(Array.from({ length: 32 }, (_, i) => i));
const BUCKETS_PER_E = 100;  // so a percentile is accurate to 1%

const TEXT = /** @type {const} */ ({ type: 'string', default: '' });
const { values: options, positionals: [work] } = parseArgs({
  allowPositionals: true,
  options: { package: TEXT, dir: TEXT, target: TEXT, certificate: TEXT, key: TEXT, 'in-flight': TEXT, seconds: TEXT },
});

/** @param {object} line */
function report(line) {
  console.log(JSON.stringify(line));
}

/**
 * Counts the operations that end within `--seconds`, after as long a warm-up for the JIT compiler.
 * @param {() => Promise<Buffer | undefined>} operation
 */
async function measure(operation) {
  await operation();  // connects
  const seconds = Number(options.seconds);
  const start = performance.now() + seconds * 1000;
  const end = start + seconds * 1000;
  const buckets = new Uint32Array(30 * BUCKETS_PER_E);
  setTimeout(report, seconds * 1000, { measuring: true });
  await Promise.all(Array.from({ length: Number(options['in-flight']) }, async () => {
    for (let began = performance.now(); began < end;) {
      if (!(await operation())?.equals(BODY)) throw new Error('the result is wrong');
      const now = performance.now();
      if (now >= start && now < end) buckets[Math.floor(Math.log((now - began) * 1e6 + 1) * BUCKETS_PER_E)]++;
      began = now;
    }
  }));
  let operations = 0;
  const totals = buckets.map((count) => (operations += count));
  const [p50, p99] = [0.5, 0.99].map((share) => totals.findIndex((total) => total > operations * share));
  report({ operations, seconds, p50_us: Math.exp(p50 / BUCKETS_PER_E) / 1e3, p99_us: Math.exp(p99 / BUCKETS_PER_E) / 1e3 });
}

process.stdin.resume().on('end', () => process.exit());

module.exports = { BODY, measure, options, report, work };
