// Decoys in the default store, with the names that a test file uses in its named store.
import { inspect } from 'node:util';

const CONTENT = 'decoy';
const LATER = { delayMs: 86_400_000 };
const NAME = "'([\\w/.-]{1,40})'";

async function all(items) {
  const found = [];
  for await (const item of await items) found.push(item);
  return found;
}

async function contents(store) {
  const { kv, jobs, admin, daemons, actors } = store;
  const keys = (await all(kv.range({ timeoutMs: 5000 }))).map(({ key, modRevision }) => ['key', `${key}`, modRevision]);
  const others = await Promise.all([
    // A job kind or a queue grows when its decoy worker arrives.
    admin.objects().then((found) => found.map(({ kind, name, storedBytes }) => (
      [kind, name, kind === 'job-kind' || kind === 'queue' || storedBytes]))),
    store.queues().then((found) => found.map(({ name, put, delayed }) => ['queue', name, put, delayed])),
    all(jobs.list()).then((found) => found.map(({ id, state }) => ['job', id, state])),
    all(kv.leases()).then((found) => found.map(({ id }) => ['lease', id])),
    ...[daemons.list(), actors.list(), jobs.schedules(), jobs.hooks(), kv.indexes(), kv.quotas()].map(all),
  ]);
  return [...keys, ...others.flat()].map((one) => inspect(one));
}

// Also runs workers, consumers and hosts that note any work that they get. Returns a function that lists the changes.
export async function plantDecoys(store, source, Daemon) {
  const work = [];
  const note = (what) => () => String(work.push(what));
  const each = (before, plant) => {
    const names = new Set(Array.from(source.matchAll(new RegExp(before + NAME, 'g')), ([, name]) => name));
    return Promise.all(Array.from(names, plant));
  };
  class Decoy extends Daemon {
    process() { return note('daemon')(); }
    snapshot() { return CONTENT; }
    restore() {}
  }
  await Promise.all([
    each('', (key) => store.kv.put(key, CONTENT)),
    each('\\b(?:worker|workflow|submit|submitMany|job|child)\\(', async (kind) => {
      await store.jobs.submit(kind, CONTENT, LATER);
      await store.jobs.worker(kind, note(`job ${kind}`));
    }),
    each('\\b(?:queue|consumer)\\(', async (name) => {
      await store.queue(name).put(CONTENT, LATER);
      await store.queue(name).work(note(`queue ${name}`));
    }),
    each('\\.map\\(', (name) => store.map(name).put(CONTENT, CONTENT)),
    each('daemons\\.register\\(', (kind) => store.daemons.register(kind, Decoy)),
    each('(?:actors\\.register|\\.actor)\\(', (kind) => store.actors.register(kind, class { ping() { note('actor')(); } })),
  ]);
  const before = await contents(store);
  return async () => {
    const after = await contents(store);
    return [...work, ...after.filter((one) => !before.includes(one)), ...before.filter((one) => !after.includes(one))];
  };
}
