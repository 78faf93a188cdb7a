// For bench/layers/console.py: loads each view from each cluster in turn, and prints the milliseconds to its first screen.
import children from 'node:child_process';
import { launch } from '../../layers/console/tests/browser.mjs';

/** @type {{ url: string, host: string }[]} */
const clusters = JSON.parse(process.argv[2]);
const rounds = Number(process.argv[3]);
const jobs = (/** @type {number} */ rows) => [`[aria-label="Newest jobs"] tr:nth-child(${rows})`, 'td a[href^="/jobs?kind"]'];
const daemons = ['tr:nth-child(50) a[href^="/daemon?"]', '.host'];
// A path, and what its first screen holds.
const VIEWS = Object.entries({
  overview: ['/', '.topology', '.view-head .badge'],
  jobs: ['/jobs', ...jobs(50)],
  'ready jobs': ['/jobs?state=ready', ...jobs(50)],
  'failed jobs': ['/jobs?state=failed', ...jobs(20)],
  'scattered jobs': ['/jobs?state=cancelled', ...jobs(20)],
  'a job': ['/job?id=resize/1', 'details', '.facts'],
  daemons: ['/daemons', ...daemons],
  'daemons of a host': ['/daemons?host=HOST', ...daemons],
});

// Runs in the page, from its start.
const WATCH = `globalThis.firstScreen = new Promise((resolve) => {
  const selectors = JSON.parse(decodeURIComponent(location.hash.slice(1)) || '[]');
  const look = () => (selectors.every((one) => document.querySelector(one)) ? resolve(performance.now()) : requestAnimationFrame(look));
  requestAnimationFrame(look);
})`;

// Playwright would give Chromium a session of its own, which Linux schedules apart from the clusters. On a busy machine
// the browser's wait for a core would then hide the clusters' times.
const { spawn } = children;
Object.assign(children, {
  spawn: (/** @type {string} */ program, /** @type {string[]} */ words, /** @type {object} */ options) =>
    spawn(program, words, { ...options, detached: false }),
});
const browser = await launch();
const page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
page.setDefaultTimeout(180_000);
await page.addInitScript(WATCH);
for (const { url } of clusters) await page.goto(url);
/** @type {Record<string, number[][]>} */
const times = Object.fromEntries(VIEWS.map(([name]) => [name, clusters.map(() => [])]));
for (let round = 0; round < rounds; round++) {
  for (const [name, [path, ...selectors]] of VIEWS) {
    // A load also pays for closing the view before it, so a plain text comes between, and the order alternates.
    for (const i of round % 2 ? [1, 0] : [0, 1]) {
      const { url, host } = clusters[i];
      await page.goto(new URL('/licenses.txt', url).href);
      await page.goto(`${new URL(path.replace('HOST', host), url)}#${encodeURIComponent(JSON.stringify(selectors))}`);
      times[name][i].push(await page.evaluate('firstScreen'));
    }
    console.error(`${name}: ${times[name].map((each) => each[round].toFixed(0)).join(' and ')} ms`);
  }
}
await browser.close();
console.log(JSON.stringify(times));
