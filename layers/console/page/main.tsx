// The frame of the page: navigation, the theme, signing in, and the view of the current URL.
import { type ComponentType, render } from 'preact';
import { useEffect, useErrorBoundary, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { Overlays, session } from './action';
import { base, chosenStore, credential, refused, signIn } from './api';
import iconFile from './icon.svg';
import { metrics, sampleMetrics } from './metrics';
import { Card, Empty, Form, View } from './parts';
import { ONCE, useQuery } from './query';
import { href, hrefWith, navigate, place, type Search, searchOf } from './router';
import './style.css';
import { Actor, ActorDeadLetters, Actors, Supervisors } from './views/actors';
import { Audit, Locks, Quotas } from './views/admin';
import { Daemon, Daemons } from './views/daemons';
import { Blob, Blobs, Key, Keys, Log, Logs } from './views/data';
import { Commit, Commits, Files, Repos } from './views/forge';
import { Inspector } from './views/inspector';
import { Job } from './views/job';
import { Jobs, Schedules } from './views/jobs';
import { Channels, Services } from './views/messages';
import { Mirrors } from './views/mirrors';
import { Overview } from './views/overview';
import { Pipeline, Pipelines } from './views/pipelines';
import { Queue, Queues } from './views/queues';
import { Simulation } from './views/simulation';
import { Sql } from './views/sql';
import { Issue, Issues, Patch, Patches } from './views/topics';

type Screen = ComponentType<{ search: Search }>;
// A link of the navigation, and its views by path. The link leads to the first.
type Section = [string, Record<string, Screen>];

const SECTIONS: Record<string, Section[]> = {
  '': [['Overview', { '/': Overview }]],
  Compute: [
    ['Jobs', { '/jobs': Jobs, '/job': Job }],
    ['Schedules', { '/schedules': Schedules }],
    ['Daemons', { '/daemons': Daemons, '/daemon': Daemon }],
    ['Actors', { '/actors': Actors, '/actor': Actor, '/actors/dead': ActorDeadLetters }],
    ['Supervisors', { '/supervisors': Supervisors }],
  ],
  Messaging: [
    ['Services', { '/services': Services }],
    ['Channels', { '/channels': Channels }],
    ['Queues', { '/queues': Queues, '/queue': Queue }],
  ],
  Data: [
    ['Keys', { '/keys': Keys, '/key': Key }],
    ['Logs', { '/logs': Logs, '/log': Log }],
    ['Blobs', { '/blobs': Blobs, '/blob': Blob }],
    ['SQL', { '/sql': Sql }],
    [
      'Repositories',
      {
        '/repos': Repos,
        '/repo': Files,
        '/commits': Commits,
        '/commit': Commit,
        '/issues': Issues,
        '/issue': Issue,
        '/patches': Patches,
        '/patch': Patch,
        '/pipelines': Pipelines,
        '/pipeline': Pipeline,
      },
    ],
  ],
  Cluster: [
    ['Inspector', { '/inspector': Inspector }],
    ['Mirrors', { '/mirrors': Mirrors }],
    ['Locks', { '/locks': Locks }],
    ['Quotas', { '/quotas': Quotas }],
    ['Audit log', { '/audit': Audit }],
  ],
  Testing: [['Simulations', { '/simulation': Simulation }]],
};
const SCREENS = new Map(Object.values(SECTIONS).flatMap((all) => all.flatMap(([, views]) => Object.entries(views))));

const icon = new URL(iconFile, import.meta.url).pathname;
const darkSystem = matchMedia('(prefers-color-scheme: dark)');

function applyTheme(): void {
  const chosen = localStorage.getItem('theme') ?? 'system';
  document.documentElement.dataset.theme = chosen !== 'system' ? chosen : darkSystem.matches ? 'dark' : 'light';
  metrics.set({ ...metrics.value, history: [...metrics.value.history] }); // draws the charts again
}

function Theme() {
  const [theme, setTheme] = useState(localStorage.getItem('theme') ?? 'system');
  const choose = (chosen: string): void => {
    localStorage.setItem('theme', chosen);
    setTheme(chosen);
    applyTheme();
  };
  return (
    <select aria-label="Theme" value={theme} onChange={(event) => choose(event.currentTarget.value)}>
      <option value="system">System theme</option>
      <option value="light">Light</option>
      <option value="dark">Dark</option>
    </select>
  );
}

// Names in the current view belong to its store, so a switch leads to the first view of the section.
function Stores({ url }: { url: URL }) {
  const { node, store } = session.use();
  const listed = useQuery('stores/list', {}, 10_000).data?.items ?? [];
  const names = [...new Set(['', store, ...listed.map(({ name }) => name)])].sort();
  const views = Object.values(SECTIONS).flat().find(([, all]) => url.pathname in all)?.[1] ?? { '/': Overview };
  const choose = (chosen: string): void => navigate(`${base}${Object.keys(views)[0]}?${new URLSearchParams({ store: chosen })}`);
  if (!node) return null;
  return (
    <select class="stores" aria-label="Store" value={store} onChange={(event) => choose(event.currentTarget.value)}>
      {names.map((name) => <option value={name}>{name ? `Store ${name}` : 'Default store'}</option>)}
    </select>
  );
}

function Sidebar({ url }: { url: URL }) {
  const [open, setOpen] = useState(false);
  const { node, read_only } = session.use();
  useLayoutEffect(() => setOpen(false), [url]);
  return (
    <aside class={open ? 'sidebar open' : 'sidebar'}>
      <div class="brand">
        <a href={href('/')}><img src={icon} alt="" />aspen</a>
        {node && read_only && <span class="badge warn">read-only</span>}
        <button aria-expanded={open} onClick={() => setOpen(!open)}>Menu</button>
      </div>
      <Stores url={url} />
      <nav aria-label="Views">
        {Object.entries(SECTIONS).map(([heading, sections]) => (
          <div>
            {heading && <p>{heading}</p>}
            {sections.map(([label, views]) => (
              <a href={href(Object.keys(views)[0])} aria-current={url.pathname in views ? 'page' : undefined}>{label}</a>
            ))}
          </div>
        ))}
      </nav>
      <footer>
        <Theme />
        <a href={`${base}/licenses.txt`} target="_blank">Licenses</a>
      </footer>
    </aside>
  );
}

function Current({ url }: { url: URL }) {
  const [error, reset] = useErrorBoundary();
  useLayoutEffect(() => void (error && reset()), [url]);
  const Screen = SCREENS.get(url.pathname);
  if (Screen && !error) return <Screen search={searchOf(url)} />;
  return (
    <View title={error ? 'This view failed' : 'No such view'}>
      <Card><Empty title={error ? String(error) : 'Nothing is at this address'} hint="Choose a view from the menu." /></Card>
    </View>
  );
}

function Console() {
  const url = place.use();
  const main = useRef<HTMLElement>(null);
  const query = useQuery('session', {}, ONCE);
  const store = query.data?.store;
  useEffect(() => (store === undefined ? undefined : sampleMetrics(store)), [store]);
  useLayoutEffect(() => void (query.data && session.set(query.data)), [query.data]);
  const arrived = useRef(url.pathname);
  useLayoutEffect(() => {
    if (arrived.current === url.pathname) return;
    arrived.current = url.pathname;
    main.current!.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [url.pathname]);
  return (
    <div class="frame">
      <button class="skip" onClick={() => main.current!.focus()}>Skip to the content</button>
      <Sidebar url={url} />
      <main ref={main} tabIndex={-1}>
        <Current url={url} key={url.pathname} />
      </main>
      <Overlays />
    </div>
  );
}

function SignIn({ wrong }: { wrong: boolean }) {
  return (
    <main class="sign-in">
      <img src={icon} alt="" />
      <h1>{wrong ? 'This token is not valid' : 'The console needs its token'}</h1>
      <p>Open the URL that <code>aspen ui</code> printed. Each start makes a new one. You can also paste it here, or a ticket.</p>
      <Form submit={({ token }) => signIn(token.replace(/^.*token=/, '').replace(/[^\w-]/g, ''))}>
        <input name="token" type="password" aria-label="Token or ticket" placeholder="Token or ticket" autocomplete="off" required />
        <button class="primary">Open the console</button>
      </Form>
    </main>
  );
}

function App() {
  const [token, wrong] = [credential.use(), refused.use()];
  place.use();
  return token && !wrong ? <Console key={JSON.stringify([token, chosenStore()])} /> : <SignIn wrong={wrong} />;
}

document.querySelector<HTMLLinkElement>('link[rel=icon]')!.href = icon; // a browser reads it again in each view
applyTheme();
darkSystem.addEventListener('change', applyTheme);
const given = place.value.searchParams.get('token');
if (given) signIn(given);
navigate(hrefWith({ token: '', launch: '' }), true);
addEventListener('keydown', (event) => {
  const filter = document.querySelector<HTMLElement>('input[type=search]');
  if (event.key !== '/' || !filter || (event.target as Element).matches('input, textarea, select')) return;
  event.preventDefault();
  filter.focus();
});
render(<App />, document.body);
