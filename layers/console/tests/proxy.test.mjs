// The page behind nginx, with basic authentication. proxy_test.py sets the scene.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { launch, open, scene } from './browser.mjs';

let browser, nginx;
async function startProxy() {
  nginx = spawn(scene.nginx, ['-p', scene.folder, '-c', 'nginx.conf'], { stdio: 'inherit' });
  while (nginx.exitCode === null && !(await fetch(`http://127.0.0.1:${scene.port}/`).catch(() => null))) await sleep(20);
}
const stopProxy = () => nginx.kill('SIGKILL') && once(nginx, 'exit');
before(async () => {
  await startProxy();
  browser = await launch();
});
after(() => Promise.all([stopProxy(), browser?.close()]));

async function opened(t, path, search = {}) {
  const url = `http://ops.test:${scene.port}${path}?${new URLSearchParams({ ...search, token: scene.token })}`;
  const view = await open(browser, url, { httpCredentials: { username: 'ada', password: 'tea' } });
  t.after(() => view.page.close());
  return view;
}

for (const base of ['/a/b', '/kept']) {
  test(`links and files stay under ${base}`, async (t) => {
    const { page, faults } = await opened(t, `${base}/actors/dead`);
    page.on('response', (response) => response.status() === 404 && faults.push(response.url()));
    await page.reload();
    for (const [name, shown] of [['Overview', 'Ready jobs'], ['Keys', 'greeting'], ['greeting', 'hello']]) {
      await page.getByRole('link', { name, exact: true }).click();
      await page.getByRole('main').getByText(shown).first().waitFor();
      assert.equal(await page.locator(`a:not([href^="${base}/"])`).count(), 0);
    }
    // A browser applies this header only with TLS.
    assert.deepEqual(faults.filter((fault) => !fault.includes('Cross-Origin-Opener-Policy')), []);
  });
}

test('a name that the operator has not given is refused with the remedy', async (t) => {
  const { page } = await opened(t, '/unnamed/keys');
  await page.getByText('--allow-host').first().waitFor();
});

test('a tail and a watch resume after the proxy restarts', async (t) => {
  const { page } = await opened(t, '/a/b/channels', { pattern: 'news' });
  const state = (text) => page.locator('.badge', { hasText: text }).waitFor();
  const watch = await page.evaluateHandle((token) => {
    const source = new globalThis.EventSource(`api/v1/keys/watch?prefix=w/&token=${token}`);
    const keys = [];
    source.onmessage = ({ data }) => keys.push(JSON.parse(data).key);
    return new Promise((resolve) => (source.onopen = () => resolve(keys)));
  }, scene.token);
  const receives = async (expected) => {
    for (let tries = 0; tries < 900 && (await watch.jsonValue()).length < expected.length; ++tries) await sleep(100);
    assert.deepEqual(await watch.jsonValue(), expected);
  };
  execFileSync('aspen', ['kv', 'put', 'w/before', '1']);
  await Promise.all([receives(['w/before']), state('live')]);
  await stopProxy();
  await state('stopped');
  execFileSync('aspen', ['kv', 'put', 'w/meanwhile', '1']);
  await startProxy();
  await Promise.all([receives(['w/before', 'w/meanwhile']), state('live')]);
});
