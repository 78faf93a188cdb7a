// A generated actor behaves like a plain object in memory, or is refused by the name of a field.
// ASPEN_ACTOR_CLASSES=1000 is the full size, and ASPEN_ACTOR_SEED is the first seed.
import assert from 'node:assert/strict';
import test from 'node:test';

import { randomClass, seeded } from './actor_classes.mjs';
import { embedded } from './help.mjs';

const CLASSES = Number(process.env.ASPEN_ACTOR_CLASSES ?? 40);
const FIRST_SEED = Number(process.env.ASPEN_ACTOR_SEED ?? 0);
const CALLS = 12;

const namedBy = (declares) => (error, suspects) => {
  // The helpers of a compiler do not name the #private field, and declared state reads no compiler output.
  const isNamed = ({ name, compiled }) => error.message.includes(name)
    || (declares && compiled && error.message.includes('has no #private members'));
  assert.ok(suspects.some((suspect) => suspect.risky && isNamed(suspect)), `refused with: ${error.message}`);
};

async function exercise(node, kind, random, { fields, changes, define }, counts, assertNamed) {
  let host;
  try {
    host = await node.actors.register(kind, define());
  } catch (error) {
    assertNamed(error, fields);
    counts.classesRefused++;
    return;
  }
  const safe = changes.filter(({ risky }) => !risky);
  const histories = { ada: [], bob: [] };
  const inMemory = (calls) => {
    const object = new (define())();
    object.onLoad?.();
    for (const [method, n] of calls) object[method](n);
    return object.read();
  };
  for (let step = 0; step < CALLS; step++) {
    if (step === CALLS / 2) {
      host.close();
      await host.closed;
      host = await node.actors.register(kind, define());
    }
    const id = random.pick(['ada', 'ada', 'bob']);
    const [index, n] = [changes.indexOf(random.pick(random.below(2) > 0 && safe.length > 0 ? safe : changes)), random.below(50)];
    // An undeclared field may hold what an earlier risky change left, and then the method itself can throw.
    let expected;
    try {
      expected = inMemory([...histories[id], [`change${index}`, n]]);
    } catch {
      continue;
    }
    const [result] = await Promise.allSettled([node.actors.call(kind, id, `change${index}`, [n])]);
    if (result.status === 'fulfilled') {
      assert.equal(result.value, expected, changes[index].code);
      histories[id].push([`change${index}`, n]);
      counts.callsKept++;
    } else {
      assertNamed(result.reason, [changes[index], ...fields]);
      counts.callsRefused++;
    }
    for (const [who, calls] of Object.entries(histories)) {
      await node.actors.call(kind, who, 'read').then(
        (seen) => assert.equal(seen, inMemory(calls), `${who} after ${changes[index].code}`),
        (error) => assertNamed(error, calls.length === 0 ? fields : []));
    }
  }
  host.close();
  counts.classesKept++;
}

async function exerciseAll(t, defaults) {
  t.mock.method(console, 'error', () => {});
  const node = await embedded(t, { defaults });
  const counts = { classesKept: 0, classesRefused: 0, callsKept: 0, callsRefused: 0 };
  const failures = [];
  const seeds = Array.from({ length: CLASSES }, (_, index) => FIRST_SEED + index).values();
  await Promise.all(Array.from({ length: 8 }, async () => {
    for (const seed of seeds) {
      const random = seeded(seed);
      const made = randomClass(random, defaults === '0.5');
      await exercise(node, `kind${seed}`, random, made, counts, namedBy(defaults === '0.5'))
        .catch((error) => failures.push(`seed ${seed}: ${error.message}\n${error.actual}\n${error.expected}\n${made.source}`));
    }
  }));
  t.diagnostic(JSON.stringify(counts));
  assert.ok(failures.length === 0, `${failures.length} classes failed, first ${failures[0]}`);
  return counts;
}

test('generated actors keep their state, or are refused by name', async (t) => {
  const counts = await exerciseAll(t, '0.4');
  assert.ok(counts.classesKept > 2 * counts.classesRefused && counts.callsKept > 1.5 * counts.callsRefused);
});

test('so do those with declared state, hooks, caches and transient fields', async (t) => {
  const counts = await exerciseAll(t, '0.5');
  assert.ok(counts.classesKept > counts.classesRefused && counts.callsKept > counts.callsRefused);
});
