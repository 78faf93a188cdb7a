import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';

import * as aspen from 'aspen';
import { closing, directory, embedded, network, rejects, until } from './help.mjs';

const never = () => new Promise(() => {});

function newApp(t, options) {
  const app = new aspen.App(options);
  t.after(() => app.stop({ signal: AbortSignal.abort() }));
  return app;
}

test('an app serves every kind of handler, which may be any callable and return any thenable', async (t) => {
  const node = await embedded(t);
  const [events, kinds] = [[], []];
  const app = newApp(t, { interceptors: [(operation, next) => (kinds.push(operation.kind), next())] });
  const odd = (work) => Object.setPrototypeOf((...given) => (
    { then: (resolve) => void setImmediate(() => resolve(work(...given))) }), null);
  app.onStart(odd(() => events.push('start')));
  app.onStop(odd(() => events.push('last')));
  app.onStop(odd(() => events.push('first')));
  app.method('math.double', odd((number) => 2 * number));
  app.job('square', odd((number) => number ** 2));
  app.workflow('trip', aspen.typed('instant', (day, flow) => flow.step('year', odd(() => day.getUTCFullYear()))));
  app.consumer('mail', aspen.typed('bigint', odd((number, item) => events.push(`item ${number} ${item.attempt}`))));
  app.subscriber('news/*', aspen.typed({ n: 'integer' }, odd(({ n }, message) => events.push(`${message.channel} ${n}`))));
  const logged = t.mock.method(console, 'error', () => {});
  await app.start(node);

  assert.equal(await node.call('math.double', 4), 8);
  assert.equal(await (await node.jobs.submit('square', 4)).result(), 16);
  assert.equal(await (await node.jobs.submit('trip', '2030-01-02T00:00:00Z')).result(), 2030);
  await node.queue('mail').put(aspen.encode(2n ** 63n));
  await until(() => events.length === 2, 'the item');
  await node.publishMany('news/a', ['{"n": "wrong"}', '{"n": 7}']);
  await app.stop();
  assert.deepEqual(events, ['start', 'item 9223372036854775808 1', 'news/a 7', 'first', 'last']);
  assert.match(logged.mock.calls[0].arguments[1], /subscriber news\/\* failed: .*field "n"/);

  await app.start(node);
  kinds.length = 0;
  await node.call('math.double', 1);
  assert.deepEqual(kinds, ['call', 'method']);
});

test('mistakes are refused at once, and a failed start leaves nothing running', async (t) => {
  const node = await embedded(t);
  const app = newApp(t);
  assert.throws(() => app.node, /await app.start/);
  app.method('first.echo', (value) => value);
  app.job('twice', never);
  assert.throws(() => app.workflow('twice', never), /declared twice/);
  assert.throws(() => app.method('first.echo', never), /declared twice/);
  assert.throws(() => app.method('plain', never), /service\.method/);
  assert.throws(() => app.consumer('mail', {}), /consumer mail needs a function/);
  await assert.rejects(app.start(node, { grace: 1 }), /unknown option "grace"/);
  await assert.rejects(app.start({ graceMs: 1 }), /must be an open aspen.Node/);
  await app.start(node);
  assert.throws(() => app.job('late', never), /the app is running/);
  await app.stop();

  app.job('typo', never, { concurency: 2 });
  await assert.rejects(app.start(node), /concurency.*while starting job typo/);
  (await node.serve('first', { echo: never })).close();
});

test('a stop finishes what it can, and hands back the rest with no attempt used', async (t) => {
  const node = await embedded(t);
  const [old, fresh] = [newApp(t), newApp(t)];
  const [running, again] = [new Set(), []];
  let finish;
  const hang = (name) => () => (running.add(name), never());
  old.method('slow.finish', () => (running.add('call'), new Promise((resolve) => (finish = resolve))));
  old.method('slow.hang', hang('hung call'));
  old.job('slow', hang('job'));
  old.consumer('slow', hang('item'));
  old.subscriber('slow', hang('message'), { group: 'all' });
  await old.start(node);
  const call = node.call('slow.finish');
  const hung = assert.rejects(node.call('slow.hang', null, { timeoutMs: 600_000 }));
  const job = await node.jobs.submit('slow', null, { attemptsMax: 1 });
  await node.queue('slow', { attemptsMax: 1 }).put('item');
  await node.publish('slow', 'message');
  await until(() => running.size === 5, 'the handlers');

  fresh.job('slow', () => 'done');
  fresh.consumer('slow', (item) => again.push(`attempt ${item.attempt}`));
  fresh.subscriber('slow', (message) => again.push(message.kind), { group: 'all' });
  await fresh.start(node);
  const grace = new AbortController();
  const stopped = old.stop({ signal: grace.signal });
  await until(async () => !(await node.services()).some(({ name }) => name === 'slow'), 'the withdrawal');
  finish('finished');
  assert.equal(await call, 'finished');
  grace.abort();
  await Promise.all([stopped, hung]);
  assert.equal(await job.result(), 'done');
  await until(() => again.length === 2, 'the item and the message');
  assert.deepEqual(again.sort(), ['attempt 1', 'redelivered']);
});

test('an app stops by itself when its ticket is revoked', async (t) => {
  const { nodes: [founder] } = await network(t, 1);
  const ticket = await founder.ticket({ roles: ['client'] });
  const app = newApp(t);
  app.method('math.double', (number) => 2 * number);
  t.mock.method(console, 'error', () => {});
  await app.start(closing(t, await aspen.connect(ticket)));
  await founder.revoke(ticket);
  await rejects(app.wait(), { code: 'PERMISSION_DENIED' });
});

// Runs `aspen run` in a folder whose shop.mjs declares `code`.
function runner(t, code, args, env = {}, options = '', wrapper = undefined) {
  const cwd = directory(t);
  const modules = path.resolve('node_modules');
  fs.symlinkSync(modules, path.join(cwd, 'node_modules'));
  const write = (text) => fs.writeFileSync(path.join(cwd, 'shop.mjs'),
    `import * as aspen from 'aspen';\nexport const app = new aspen.App(${options});\n${text}`);
  write(code);
  const [program, ...words] = wrapper ?? [path.join(modules, '.bin/aspen')];
  const child = spawn(program, [...words, 'run', ...args], {
    cwd, env: { ...process.env, ASPEN_TICKET: '', ...env }, stdio: ['ignore', 'pipe', 'pipe'],
  });
  t.after(() => child.kill('SIGKILL'));
  const run = { child, write, out: '', status: once(child, 'close').then(([status]) => status) };
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (run.out += data));
  run.says = (text) => until(() => run.out.includes(text), text, 60_000);
  return run;
}

test('a second signal makes the runner hand back a job that hangs', async (t) => {
  const { nodes: [node], ticket } = await network(t, 1);
  const code = "app.job('hang', () => new Promise(() => { console.log('begun'); setInterval(() => {}, 1000); }));";
  const run = runner(t, code, ['shop.mjs:app', '--tag', 'gpu'], { ASPEN_TICKET: ticket, ASPEN_GRACE: '3600' });
  const job = await node.jobs.submit('hang', null, { attemptsMax: 1, tags: ['gpu'] });
  await run.says('begun');
  run.child.kill('SIGTERM');
  await run.says('aspen: stopping; running work has 3600 s to finish');
  await until(() => !run.child.kill('SIGINT'), 'the exit');
  assert.equal(await run.status, 0, run.out);
  assert.match(run.out, /aspen: serving shop.mjs:app as \w+: job hang\n[^]*aspen: stopped\n$/);
  assert.equal((await job.info()).state, 'ready');
});

const deafNpx = parseInt(execFileSync('npx', ['--version'])) < 10 && 'this npx ignores SIGTERM';

test('SIGTERM to npx stops the runner in order', { skip: deafNpx }, async (t) => {
  const run = runner(t, "app.job('any', () => {});", ['shop.mjs', '--embedded', 'data'], {}, '', ['npx', '--offline', 'aspen']);
  await run.says('aspen: serving');
  run.child.kill('SIGTERM');
  await run.says('aspen: stopped');
  await run.status;
});

test('the runner reloads after a change, also after an error', async (t) => {
  const version = (name) => `app.job('any', () => {}); app.onStop(() => console.log('${name} stopped'));`;
  const run = runner(t, version('first'), ['shop.mjs', '--reload', '--embedded', 'data']);
  await run.says('aspen: serving');
  run.write('app.job(');
  await run.says('shop.mjs:3');
  assert.match(run.out, /first stopped[^]*aspen: shop.mjs changed; reloading/);
  run.out = '';
  run.write(version('second'));
  await run.says('aspen: serving');
  run.child.kill('SIGTERM');
  assert.equal(await run.status, 0);
  assert.match(run.out, /second stopped/);
});

test('the runner says what is wrong', async (t) => {
  const cases = [
    [['shop.mjs', '--grace', 'soon'], 2, /"soon" is not 0 to 86400 seconds/],
    [['missing.mjs'], 1, /there is no file .*missing.mjs/],
    [['shop.mjs:shop'], 1, /is not an aspen.App; use shop.mjs:app/],
    [['shop.mjs'], 1, /no ticket: set ASPEN_TICKET/],
  ];
  await Promise.all(cases.map(async ([args, status, message]) => {
    const run = runner(t, "app.job('any', () => {});", args);
    assert.equal(await run.status, status, run.out);
    assert.match(run.out, message);
  }));
});

test('the runner chooses its store', async (t) => {
  const { nodes: [node], ticket } = await network(t, 1);
  await Promise.all(['a', 'b'].map((name) => node.createStore(name)));
  const code = "app.job('where', () => `in ${app.store.name}`);";
  for (const [options, flags, variable, store] of [
    ['', [], '', ''],
    ['', [], 'a', 'a'],
    ['', ['--store', 'b'], 'a', 'b'],
    ['', ['--store', ''], 'a', ''],
    ["{ store: 'b' }", [], 'a', 'b'],
    ["{ store: '' }", [], 'a', ''],
    ['', ['--defaults', '0.2'], 'a', ''],
    ['', ['--defaults', '0.2', '--store', 'b'], 'a', 'b'],
  ]) {
    const run = runner(t, code, ['shop.mjs', ...flags], { ASPEN_TICKET: ticket, ASPEN_STORE: variable }, options);
    assert.equal(await (await node.store(store).jobs.submit('where')).result({ timeoutMs: 60_000 }), `in ${store}`);
    run.child.kill('SIGTERM');
    assert.equal(await run.status, 0);
    assert.ok(run.out.includes(store ? `working in the store "${store}"` : 'working in the default store'), run.out);
    assert.equal(run.out.includes('$ASPEN_STORE is "a"'), options !== '');
  }
  const flags = ['shop.mjs', '--store', 'b', '--embedded', 'data'];
  await runner(t, code, flags).says('aspen: serving');
  const refused = runner(t, code, flags, {}, "{ store: 'a' }");
  assert.equal(await refused.status, 1);
  assert.match(refused.out, /--store is "b", but the program names the store "a"/);
});
