// The browser's part of `screens`.
import { rmSync, writeFileSync } from 'node:fs';
import { launch, open, scene } from './browser.mjs';

const browser = await launch();
const { page, faults, visit } = await open(browser, scene.url);
const repo = 'shop';
const click = (name) => page.getByRole('button', { name, exact: true }).last().click();
const wanted = (name) => new RegExp(scene.only).test(name);
const settled = () => page.waitForTimeout(400).then(() => page.locator('.loading').first().waitFor({ state: 'detached' }));

async function shoot(name, path, search, prepare) {
  if (!wanted(name)) return;
  if (path) await visit(path, search);
  await settled();
  await prepare?.();
  await settled();
  await page.mouse.move(0, 0);
  const height = Math.min(await page.evaluate('document.documentElement.scrollHeight'), 1500);
  await page.screenshot({ path: `${scene.output}/${name}.png`, fullPage: true, clip: { x: 0, y: 0, ...page.viewportSize(), height } });
}

async function migrate() {
  writeFileSync(`${scene.folder}/hold`, '');
  const body = JSON.stringify({ name: 'visits', timeout_ms: 60_000 });
  const done = fetch(scene.url.replace('/?', '/api/v1/daemons/migrate?'), { method: 'POST', body });
  await page.locator('.steps [aria-current]', { hasText: 'restore' }).waitFor();
  return () => (rmSync(`${scene.folder}/hold`), done);
}

await shoot('jobs', '/jobs');
await shoot('job-failed', '/job', { id: 'charge/1' });
await shoot('job-confirm', '/job', { id: 'charge/1' }, () => click('Retry'));
await page.keyboard.press('Escape');
await shoot('job-workflow', '/job', { id: 'fulfil/1' });
await shoot('job-waiting', '/job', { id: 'fulfil/2' });
await shoot('schedules', '/schedules');
let release;
await shoot('daemons', '/daemons', {}, async () => (release = await migrate()));
await release?.();
await shoot('daemon', '/daemon', { name: 'visits' });
await shoot('actors', '/actors');
await shoot('actor-dead', '/actors/dead');
await shoot('actor', '/actor', { kind: 'cart', id: 'ada' });
await shoot('supervisors', '/supervisors');
await shoot('services', '/services', { target: 'prices.quote' }, () => click('Call').then(() => click('Call')));
await shoot('channels', '/channels');
await shoot('channels-tail', '/channels', { pattern: 'orders/*' }, () => page.getByText('"order"').nth(5).waitFor());
await shoot('queues', '/queues');
await shoot('queue-dead', '/queue', { name: 'mail', dead: true });
await shoot('keys', '/keys');
await shoot('key', '/key', { key: 'config/shipping' });
await shoot('logs', '/logs');
await shoot('log', '/log', { name: 'orders' });
await shoot('blobs', '/blobs');
await shoot('blob', '/blobs', {}, () => page.getByRole('row', { name: /reports/ }).getByRole('link').click());
await shoot('sql', '/sql', { query: 'select kind, state, count(*) as jobs\nfrom jobs\ngroup by kind, state' });
for (const name of ['inspector', 'locks', 'mirrors', 'quotas', 'audit', 'repos']) await shoot(name, `/${name}`);
for (const name of ['repo', 'commits', 'issues', 'patches', 'pipelines']) await shoot(name, `/${name}`, { repo });
await shoot('repo-file', '/repo', { repo, file: 'src/prices.py' });
await shoot('commit', '/commit', { repo, rev: 'free-shipping' });
await shoot('issue', '/issue', { repo, id: scene.issue });
await shoot('patch', '/patch', { repo, id: scene.patch });
await shoot('pipeline', '/pipeline', { repo, run: 1 });
await shoot('error-missing', '/job', { id: 'charge/999' });
await shoot('overview', '/', {}, () => page.waitForTimeout(Math.max(40_000 - performance.now(), 0)));
if (wanted('readme')) await visit('/').then(settled).then(() => page.screenshot({ path: `${scene.output}/readme.png` }));

await page.emulateMedia({ colorScheme: 'dark' });
await shoot('dark-overview', '/');
await shoot('dark-patch', '/patch', { repo, id: scene.patch });
await shoot('dark-job', '/job', { id: 'charge/1' });
await page.emulateMedia({ colorScheme: 'light' });
await page.setViewportSize({ width: 390, height: 800 });
await shoot('phone-overview', '/');
await shoot('phone-jobs', '/jobs');
await shoot('phone-job', '/job', { id: 'charge/1' });
await shoot('phone-daemons', '/daemons');
await shoot('phone-mirrors', '/mirrors');
await shoot('phone-patch', '/patch', { repo, id: scene.patch });
await shoot('phone-menu', '/queues', {}, () => click('Menu'));
await page.setViewportSize({ width: 1280, height: 800 });

for (const [i, state] of ['degraded', 'unhealthy'].entries()) {
  await shoot(`overview-${state}`, '/', {}, async () => {
    process.kill(scene.members[i], 'SIGKILL');
    await page.locator('.view-head .badge', { hasText: state }).waitFor();
    await page.locator('.findings li', { hasText: i === 0 ? /failure\s*reachability/ : /failure\s*quorum/ }).first().waitFor();
  });
}
if (faults.length > 0) throw new Error(faults.join("\n"));
await page.goto(scene.empty_url);
await shoot('empty-overview', '/');
await shoot('empty-daemons', '/daemons');
await page.goto(scene.empty_url + 'x');
await shoot('sign-in');
await browser.close();
