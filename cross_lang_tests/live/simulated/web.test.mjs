// A correct application behind each kind of test client. No seed may fail, and each must replay.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import * as aspen from 'aspen';
import { simulate } from 'aspen/simulation';

const Fastify = parseInt(process.versions.node) >= 20 ? (await import('fastify')).default : undefined;
const NAMES = ['ada', 'bob', 'eve'];
const DAY_MS = 86_400_000;

const app = new aspen.App();
app.job('welcome', async ({ name, id }) => {
  await app.store.kv.put(`users/${name}`, id);
  return { id, time: Date.now() };
});

async function signUp({ name }) {
  const job = await app.store.jobs.submit('welcome', { name, id: randomUUID() }, { attemptsMax: 100, timeoutMs: 60_000 });
  return job.result();
}

const schema = { body: { type: 'object', required: ['name'] } };
const build = () => Fastify().register(async (routes) => routes.post('/signups', { schema }, ({ body }) => signUp(body)));
const inject = (web) => Promise.all(NAMES.map(async (name) => (await web.inject().post('/signups').body({ name })).json()));
const shared = Fastify && build();

const CLIENTS = {
  ...(Fastify && {
    'a global Fastify': () => inject(shared),
    async 'a new Fastify'() {
      const web = build();
      return inject(web).finally(() => web.close());
    },
  }),
  'a fetch handler': () => Promise.all(NAMES.map(async (name) => {
    const request = new Request('http://test/signups', { method: 'POST', body: JSON.stringify({ name }) });
    return Response.json(await signUp(await request.json())).json();
  })),
};

for (const [name, requests] of Object.entries(CLIENTS)) {
  test(`every seed passes and replays: ${name}`, async (t) => {
    for (let seed = 1; seed <= (process.env.RUNS ?? 2) / 2; ++seed) {  // a first seed runs twice
      await simulate(t, async (simulation) => {
        await simulation.start(app);
        await app.start();
        const answers = await simulation.faults('crash,pause,latency', requests);
        await app.stop();
        simulation.note(JSON.stringify(answers));
        const client = await simulation.connect();
        for (const [at, user] of NAMES.entries()) assert.equal(String((await client.kv.get(`users/${user}`)).value), answers[at].id);
      }, { seeds: seed });
    }
  });
}

test("a day's TTL and a daily schedule over a year", (t) => simulate(t, async (simulation) => {
  let days = 0;
  await simulation.start((node) => node.jobs.worker('daily', () => ++days));
  const client = await simulation.connect();
  await client.kv.put('session', '', { ttlMs: DAY_MS });
  await client.jobs.schedule('daily', null, { cron: '0 3 * * *' });
  await simulation.sleep(365 * DAY_MS);
  assert.ok(!await client.kv.get('session'));
  assert.equal(days, 365);
}, { seeds: '1:none' }));
