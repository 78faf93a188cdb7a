// Works as waiter.py does.
import { createInterface } from 'node:readline';
import * as aspen from 'aspen';

const NAME = process.argv[2];
const LONG = { timeoutMs: 600_000 };
const node = await aspen.connect();
const store = node.store(process.argv[3]);
const never = new Promise(() => {});

/** @type {Record<string, (name: string, rest: string) => Promise<unknown>>} */
const VERBS = {
  lock: (name) => store.lock(name),
  permit: (name) => store.semaphore(name, 1).acquire(),
  meet: async (name) => (await store.barrier(name, 2)).wait(),
  call: (name, rest) => node.call(`${name}.follow`, rest, LONG),
  job: async (name, rest) => (await store.jobs.submit(name, rest)).result(),
  actor: (name, rest) => store.actors.get(name.split('/')[0], name.split('/')[1], LONG).follow(rest),
  daemon: async (name, rest) => (await store.daemons.get(name)).call(rest, LONG),
  spawn: (_, rest) => (void follow(rest), never),
  detach: (_, rest) => (void aspen.detached(() => follow(rest)), never),
};

/** @param {string} plan */
async function follow(plan) {
  for (const words = plan.split(' '); words.length > 1;) {
    const [verb, name] = words.splice(0, 2);
    await VERBS[verb](name, words.join(' '));
  }
  await never;
}

await node.serve(NAME, { follow });
await store.jobs.worker(NAME, follow, { concurrency: 32 });
await store.jobs.worker(`${NAME}-one`, follow);
await store.jobs.workflow(`${NAME}-flow`, (plan, flow) => flow.step('follow', () => follow(String(plan))));
await store.queue(NAME).work((item) => follow(String(item.data)), { concurrency: 32 });
await store.actors.register(NAME, class {
  /** @param {string} plan */
  follow(plan) { return follow(plan); }
});
await store.daemons.register(NAME, class {
  /** @param {aspen.DaemonEvent} event */
  process(event) { return follow(String(event.data)); }
  snapshot() { return ''; }
  restore() {}
});
console.log(node.id);
createInterface({ input: process.stdin }).on('line', follow).on('close', () => process.exit());
