// Headless Chromium, without any traffic of its own. The variable CHROMIUM may name the program.
import { execFileSync } from 'node:child_process';
import { createRequire } from 'node:module';

const { chromium } = createRequire(new URL('../../../build/console/', import.meta.url))('playwright-core');

export const scene = JSON.parse(process.env.SCENE ?? '{}');

export function launch() {
  const program = process.env.CHROMIUM ?? execFileSync('sh', ['-c', 'command -v chromium'], { encoding: 'utf8' }).trim();
  const quiet = ['gpu', 'quic', 'background-networking', 'component-update', 'sync'].map((what) => `--disable-${what}`);
  const args = [...quiet, '--no-first-run', '--host-resolver-rules=MAP ops.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'];
  return chromium.launch({ executablePath: program, args, timeout: 180_000 });
}

// A signed-in page. `faults` collects its errors, its pop-ups, and its requests to any other origin.
export async function open(browser, url, options = {}) {
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, ...options });
  const { origin } = new URL(url);
  const faults = [];
  page.setDefaultTimeout(90_000);
  page.on('pageerror', (error) => faults.push(error.stack));
  page.on('dialog', (dialog) => faults.push(`a pop-up: ${dialog.message()}`) && dialog.dismiss());
  page.on('request', (request) => request.url().startsWith(origin + '/') || faults.push(request.url()));
  page.on('console', (line) => line.type() === 'error' && !/Failed to load resource/.test(line.text()) && faults.push(line.text()));
  await page.goto(url);
  // Follows a link, as a user does, without loading the page again.
  const visit = (path, search = {}) =>
    page.evaluate((to) => {
      const link = Object.assign(globalThis.document.createElement('a'), { href: to });
      globalThis.document.body.appendChild(link).click();
      link.remove();
    }, `${path}?${new URLSearchParams(search)}`);
  return { page, faults, visit };
}
