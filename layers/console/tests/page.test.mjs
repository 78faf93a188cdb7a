// What an operator does in the page. browser_test.py and browser_long_test.py set the scene.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { after, afterEach, before, test } from 'node:test';
import { launch, open, scene } from './browser.mjs';

let browser, page, faults, visit;
before(async () => {
  browser = await launch();
  ({ page, faults, visit } = await open(browser, scene.url));
});
afterEach(() => assert.deepEqual(faults.splice(0), []));
after(() => browser.close());

const aspen = (...words) => JSON.parse(execFileSync('aspen', [...words, '-o', 'json'], { encoding: 'utf8' }));
const first = (kind) => `${kind}/${scene.first_job}`;
const region = (name) => page.getByRole('region', { name, exact: true });
const button = (name, within = page.getByRole('main')) => within.getByRole('button', { name, exact: true });
const link = (name, within = page) => within.getByRole('link', { name, exact: true });
const sees = (text, within = page.getByRole('main')) => within.getByText(text).first().waitFor();
const state = (text) => page.locator('.view-head .badge', { hasText: text }).waitFor();

async function confirm(label) {
  await button(label, page.getByRole('dialog')).click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
}

test('quick: switches to another store, and stays in it', async () => {
  aspen('store', 'create', 'other');
  aspen('--store', 'other', 'kv', 'put', 'only-there', '1');
  const other = await open(browser, scene.url);
  const menu = other.page.getByRole('combobox', { name: 'Store' });
  await menu.selectOption('other');
  await link('Keys', other.page).click();
  await link('only-there', other.page).click();
  await other.page.reload();
  await sees('only-there', other.page.getByRole('main'));
  assert.equal(await menu.inputValue(), 'other');
  await menu.selectOption('');
  await link('only-there', other.page).waitFor({ state: 'detached' });
  assert.match(other.page.url(), /\/keys\?store=$/);
  assert.deepEqual(other.faults, []);
  await other.page.close();
});

test("quick: finds a failed job's stack trace, and retries it", async () => {
  assert.doesNotMatch(page.url(), /token/);
  await page.getByRole('link', { name: /^Failed jobs/ }).click();
  await link(first('charge')).click();
  await sees(/in authorize\s+raise ConnectionError/, region('Failed attempts'));
  await sees('charging 1999 cents', region('Log'));
  writeFileSync(`${scene.folder}/issuer-up`, '');

  await button('Retry').focus();
  await page.keyboard.press('Enter');
  await page.getByRole('dialog', { name: `Retry ${first('charge')}?` }).waitFor();
  await page.keyboard.press('Escape');
  assert.equal(aspen('job', 'info', first('charge')).state, 'failed');

  await button('Retry').click();
  await confirm('Retry');
  await state('succeeded');
  await page.reload();
  await sees('"receipt": "r-1042"', region('Result'));
});

test('quick: finds what a program waits for, and opens its engine', async () => {
  await link('Inspector').click();
  await page.getByRole('searchbox').fill('lock_acquire');
  await page.getByRole('row', { name: /deploy\/shop is held by/ }).getByRole('link').click();
  await link('Engine').click();
  await sees('region');
  assert.match(page.url(), /node=\w+&engine=true/);
});

async function staysText(path, search, text = scene.hostile) {
  await visit(path, search);
  await sees(text);
  assert.equal(await page.locator('main :is(img, script, iframe, [onerror], a[href^="javascript" i])').count(), 0, path);
}

test('quick: hostile names and payloads stay text', async () => {
  const name = scene.hostile;
  await staysText('/job', { id: first(name) }, `PermanentError: ${name}`);
  await staysText('/key', { key: `${name}\u202e` }, `${name}\\u202e`);
  await sees(name, region('Value'));
  await staysText('/queue', { name, dead: true });
  await sees(name, page.getByRole('table'));
  await staysText('/key', { key: 'ticket' }, '<ticket>');
});

test('quick: shows what a workflow waits for and has published, and signals it', async () => {
  await staysText('/job', { id: first('ask') }, 'Published values');
  await sees(scene.hostile, region('Published values'));
  await sees(scene.hostile, region('Waiting for'));
  await button('Send', region('Waiting for')).click();
  await page.getByLabel('Value, as JSON').fill('{"by": "ada"}');
  await confirm('Send');
  await state('succeeded');
  await sees('"by": "ada"', region('Result'));
  await region('Waiting for').waitFor({ state: 'detached' });
  assert.equal(await page.getByRole('main').getByText(/attempts/i).count(), 0);
});

test('quick: a mirror without a runner shows its lag and that it had no contact', async () => {
  await staysText('/mirrors', {}, '<img src=x>/');
  for (const text of ['Lag', 'waiting', 'never']) await sees(text, page.getByRole('table'));
  await sees(/mirror eu is waiting.*no runner/);
});

test('they do so in every other view', async () => {
  const name = scene.hostile;
  for (const path of ['/jobs', '/daemons', '/actors', '/actors/dead', '/queues', '/logs', '/locks', '/inspector', '/repos']) await staysText(path);
  await staysText('/actor', { kind: 'cart', id: name }, '"items"');
  await staysText('/log', { name }, 'Offset');
  await staysText('/sql', { query: `select value as "<img src=x>" from kv where key glob '<*'` });
  await staysText('/sql', { query: 'select * from "<img src=x>"' }, 'no such table');
  const repo = 'shop';
  await staysText('/commits', { repo });
  await staysText('/patch', { repo, id: scene.patch }, `# ships free ${name}`);
  for (const [path, search] of [['/repo', { repo }], ['/issue', { repo, id: scene.issue }]]) {
    await staysText(path, search, '[image: pixel]');
    await sees('<script>alert(2)</script>', page.locator('.markdown'));
    assert.equal(await page.locator('.markdown strong').count(), 1);
  }
});

test('calls a service, and tails a channel', async () => {
  await visit('/services');
  await link('echo').click();
  await page.getByLabel('Request').fill(`[${JSON.stringify(scene.hostile)}, 9007199254740993]`);
  await button('Call').click();
  await confirm('Call');
  await sees('<script>alert(2)</script>', region('Reply'));
  await sees('9007199254740993', region('Reply'));

  await visit('/channels', { pattern: 'news/>' });
  await page.locator('.badge', { hasText: 'live' }).waitFor();
  execFileSync('aspen', ['pub', 'news/today', scene.hostile]);
  await staysText('/channels', { pattern: 'news/>' });
});

test("retries and discards an actor's dead letter", async () => {
  await visit('/actors');
  await link('Dead letters').click();
  await button('Retry').click();
  await button('Retry', page.getByRole('dialog')).click();
  await sees(/argument 'count'/, page.getByRole('dialog'));
  await page.keyboard.press('Escape');
  await button('Discard').click();
  await confirm('Discard');
  await sees('No dead letters');
});

test('redrives a dead letter', async () => {
  await visit('/queue', { name: 'mail', dead: true });
  await button('Redrive', page.getByRole('row', { name: /exampel/ })).click();
  await confirm('Redrive');
  await link('Items').click();
  await sees('exampel');
  assert.equal(aspen('queue', 'info', 'mail').queues[0].dead, 1);
});

test('watches a migration, and drains a host', async () => {
  const [from, to] = scene.hosts.map((id) => id.slice(0, 8));
  await visit('/daemons');
  writeFileSync(`${scene.folder}/hold`, '');
  await button('Migrate', page.getByRole('row', { name: new RegExp(`visits.*${from}`) })).click();
  await button('Migrate', page.getByRole('dialog')).click();
  await page.locator('.steps [aria-current]', { hasText: 'restore' }).waitFor();
  rmSync(`${scene.folder}/hold`);
  await region('Migrations').getByRole('row', { name: `visits ${from} ${to} moved` }).waitFor();
  assert.equal(aspen('daemon', 'info', 'visits').host, scene.hosts[1]);

  await button('Drain', region(`Host ${to}`)).click();
  await confirm('Drain');
  await region('Migrations').getByRole('row', { name: `visits ${to} ${from} moved` }).waitFor();
  await link('Audit log').click();
  await page.getByRole('row', { name: /drain/ }).waitFor();
});

test('reviews a patch', async () => {
  await visit('/patches', { repo: 'shop' });
  await page.getByRole('link', { name: /^Ship large orders/ }).click();
  await page.locator('tr.added', { hasText: 'if cents >= 5000:' }).waitFor();
  await page.getByLabel('Comment').fill('Looks *right*.');
  await button('Approve').click();
  assert.equal(aspen('patch', 'show', scene.patch, '--repo=shop').reviewed, false);
  await confirm('Approve');
  await page.locator('.post', { hasText: 'maintainer' }).locator('em', { hasText: 'right' }).waitFor();
  assert.equal(aspen('patch', 'show', scene.patch, '--repo=shop').reviewed, true);
});

test("follows a pipeline's log while it runs", { skip: !scene.sandbox && 'this user may not create user namespaces' }, async () => {
  const { run } = aspen('ci', 'wait', 'shop', '1');
  execFileSync('git', ['push', '-q', 'aspen://shop', 'HEAD:refs/heads/slow'], { cwd: `${scene.folder}/clone` });
  await visit('/pipelines', { repo: 'shop' });
  await page.getByRole('row', { name: /slow/ }).getByRole('link').click();
  assert.doesNotMatch(page.url(), new RegExp(`run=${run}$`));
  await sees(scene.hostile, region('Log of wait'));
  await state('running');
  await button('Cancel run').click();
  await confirm('Cancel run');
  await state('cancelled');
});

test('offers no action in the read-only mode, and fits a phone', async () => {
  const phone = await open(browser, scene.read_only_url, { viewport: { width: 375, height: 700 } });
  await phone.page.getByRole('button', { name: 'Menu' }).click();
  await link('Queues', phone.page).click();
  await link('mail', phone.page).click();
  await link('Dead letters', phone.page).click();
  await phone.page.getByText('root@invalid').waitFor();
  await phone.page.getByText('read-only').waitFor();
  assert.equal(await phone.page.getByRole('main').getByRole('button').count(), 0);
  assert.equal(await phone.page.evaluate('document.documentElement.scrollWidth'), 375);

  await phone.page.goto(new URL('/jobs?token=wrong', scene.read_only_url).href);
  await phone.page.getByLabel('Token or ticket').fill(scene.read_only_url);
  await phone.page.keyboard.press('Enter');
  await link(first('charge'), phone.page).waitFor();
  assert.deepEqual(phone.faults, []);
  await phone.page.close();
});

test('sees a killed leader, and then the loss of the quorum', async () => {
  await visit('/');
  await state(/^healthy/);
  const { leader } = aspen('status');
  process.kill(scene.members[leader], 'SIGKILL');
  await state('degraded');
  await page.getByRole('img', { name: new RegExp(`${leader.slice(0, 8)} unreachable`) }).waitFor();
  await link('Members up 2 of 3').waitFor();
  await region('Health checks').locator('li', { hasText: 'reachability' }).locator('.remedy').waitFor();

  process.kill(Object.entries(scene.members).find(([id]) => id !== leader)[1], 'SIGKILL');
  await state('unhealthy');
  await sees('no quorum');
});

test("quick: shows a simulation's timeline", async () => {
  const choose = (text) => page.getByLabel('Timeline file').setInputFiles({ name: 't.json', mimeType: 'application/json', buffer: Buffer.from(text) });
  const event = (kind, text) => ({ seconds: 1.5, host: 1, kind, text, lasted: 0 });
  await link('Simulations').click();
  await choose('{}');
  await sees('t.json is not a timeline');
  await choose(JSON.stringify({
    format: 'aspen-timeline', version: 1, test: 'test_refund', seed: '7', failure: 'paid twice', replay: 'pytest --aspen-seeds 7:2',
    hosts: ['test', '<b>worker</b>'], dropped: 0, events: [event('call', 'write'), event('fault', 'crash for 2.0 s')],
  }));
  await sees('paid twice', region('Failure'));
  await region('Timeline').getByRole('cell', { name: '<b>worker</b>' }).first().waitFor();
  await button('Hide successful calls').click();
  await region('Timeline').getByRole('cell', { name: 'write' }).waitFor({ state: 'detached' });
  await sees('crash for 2.0 s', region('Timeline'));
});
