// The building blocks of all views. Users' text only ever becomes text nodes.
import type { ComponentChildren as Children } from 'preact';
import { useLayoutEffect, useState } from 'preact/hooks';
import type { ApiError } from './api';
import { bytes, count, hex, indented, relative, short, visible } from './format';
import { type Query, refresh } from './query';
import type { Value } from './replies';
import { hrefWith, navigate, place } from './router';

type ViewProps = { title: string; above?: [string, string][]; state?: Children; actions?: Children; children?: Children };

export function View({ title, above = [], state, actions, children }: ViewProps) {
  useLayoutEffect(() => void (document.title = `${visible(title)} · aspen`), [title]);
  return (
    <>
      <header class="view-head">
        <div>
          {above.length > 0 && (
            <nav class="crumbs" aria-label="Breadcrumbs">
              {above.map(([label, to]) => (
                <a href={to}>{visible(label)}</a>
              ))}
            </nav>
          )}
          <div class="row">
            <h1>{visible(title)}</h1>
            {state}
          </div>
        </div>
        <div class="row">{actions}</div>
      </header>
      {children}
    </>
  );
}

export function Card({ title, tools, children }: { title?: string; tools?: Children; children?: Children }) {
  return (
    <section class="card" aria-label={title}>
      {(title || tools) && (
        <header>
          {title && <h2>{visible(title)}</h2>}
          {tools && <div class="row">{tools}</div>}
        </header>
      )}
      {children}
    </section>
  );
}

const TONES = Object.entries({
  good: 'healthy ok alive active succeeded success passed approve approved open leader holder live step result direct',
  busy: 'running in_flight snapshot transfer restore replay cutover complete draining attempt signal child call send',
  warn: 'degraded warning suspect delayed paused recovering cordoned drained waiting wait pending queued compensation retry relayed',
  bad: 'unhealthy failure failed failing unreachable diverged stuck exited reject error timeout dead',
  done: 'merged',
}).map(([tone, words]) => [tone, words.split(' ')] as const);

export const toneOf = (state: string): string => TONES.find(([, words]) => words.includes(state))?.[0] ?? 'plain';

export function Badge({ state, tone = toneOf(state) }: { state: string; tone?: string }) {
  return <span class={`badge ${tone}`}>{visible(state).replace('_', ' ')}</span>;
}

export const Dash = () => <span class="faint">–</span>;

export function Name({ text, to }: { text: string; to?: string }) {
  if (!text) return <Dash />;
  return <bdi class="name">{to ? <a href={to}>{visible(text)}</a> : visible(text)}</bdi>;
}

export function Id({ id, to }: { id: string; to?: string }) {
  if (!id) return <Dash />;
  return <code title={id}>{to ? <a href={to}>{short(id)}</a> : short(id)}</code>;
}

export function Time({ ms }: { ms: number }) {
  return ms ? <time title={new Date(ms).toLocaleString()}>{relative(ms)}</time> : <Dash />;
}

export function Count({ value, to, alarm }: { value: number; to?: string; alarm?: boolean }) {
  if (value === 0) return <span class="faint">0</span>;
  return <span class={alarm ? 'alarm' : ''}>{to ? <a href={to}>{count(value)}</a> : count(value)}</span>;
}

// One line, cut at the end of its cell.
export function Line({ text, mono }: { text: string; mono?: boolean }) {
  const shown = visible(text);
  return text ? <span class={mono ? 'line mono' : 'line'} title={shown}>{shown}</span> : <Dash />;
}

export const Preview = ({ value }: { value: Value }) => <Line mono text={value.text ?? hex(value.base64 ?? '')} />;

export function Code({ text, tone = '' }: { text: string; tone?: string }) {
  return <pre class={`code ${tone}`} tabIndex={0}>{visible(text)}</pre>;
}

const SHOWN_MAX = 256 << 10;

export function Whole({ value }: { value: Value }) {
  if (value.size === 0) return <p class="pad faint">Empty</p>;
  const binary = value.text === undefined;
  const cut = value.truncated || value.size > (binary ? 3072 : SHOWN_MAX);
  return (
    <>
      <Code text={binary ? hex(value.base64!.slice(0, 4096)) : indented(value.text!.slice(0, SHOWN_MAX))} />
      {(cut || binary) && (
        <p class="note">{`${cut ? 'The beginning of ' : ''}${bytes(value.size)}${binary ? ', in hexadecimal' : ''}`}</p>
      )}
    </>
  );
}

export function Facts({ facts }: { facts: Record<string, Children> }) {
  return (
    <dl class="facts card">
      {Object.entries(facts).map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value ?? <Dash />}</dd>
        </div>
      ))}
    </dl>
  );
}

export function Empty({ title, hint, command }: { title: string; hint?: string; command?: string }) {
  return (
    <div class="empty">
      <strong>{title}</strong>
      {hint && <p>{hint}</p>}
      {command && <code>{visible(command)}</code>}
    </div>
  );
}

const REMEDIES = new Map([
  ['OFFLINE', 'Check that aspen ui is still running.'],
  ['PERMISSION_DENIED', 'If the ticket is for another store, choose that store in the menu. Otherwise start the console with a ticket that has this permission.'],
  ['UNAVAILABLE', 'The overview shows which members are reachable.'],
  ['DEADLINE_EXCEEDED', 'The overview shows which members are reachable.'],
]);

export function Failure({ error, stale, retry }: { error: ApiError; stale?: boolean; retry?: boolean }) {
  const remedy = retry && REMEDIES.get(error.code);
  return (
    <div class="notice bad" role="alert">
      <div>
        <span class="message">{visible(error.message)}</span>
        {(remedy || stale) && <p>{[stale && 'What is shown may be out of date.', remedy].filter(Boolean).join(' ')}</p>}
      </div>
      {retry && <button onClick={refresh}>Try again</button>}
    </div>
  );
}

export function Loaded<Data>({ query, children }: { query: Query<Data>; children: (data: Data) => Children }) {
  const { data, error } = query;
  if (data === undefined && !error) return <div class="loading" role="status">Loading…</div>;
  return (
    <>
      {error && <Failure error={error} stale={data !== undefined} retry />}
      {data !== undefined && children(data)}
    </>
  );
}

// A heading, a cell, and classes: `number` aligns right, `fill` takes the spare width, `extra` is hidden on phones.
export type Column<Row> = [string, (row: Row) => Children, string?];

type TableProps<Row> = { rows: Row[]; columns: Column<Row>[]; id?: (row: Row) => string | number; empty?: Children };

export function Table<Row>({ rows, columns, id, empty }: TableProps<Row>) {
  if (rows.length === 0) return <>{empty}</>;
  return (
    <div class="scroll">
      <table>
        <thead>
          <tr>
            {columns.map(([heading, , classes]) => (
              <th scope="col" class={classes}>{heading}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row, index) => (
            <tr key={id?.(row) ?? index}>
              {columns.map(([, cell, classes]) => (
                <td class={classes}>{cell(row)}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

export function Pager({ next, name = 'after' }: { next: string | number | null; name?: string }) {
  const paged = place.value.searchParams.has(name);
  if (next == null && !paged) return null;
  return (
    <nav class="pager" aria-label="Pages">
      {paged && <a class="button" href={hrefWith({ [name]: '' })}>First page</a>}
      {next != null && <a class="button" href={hrefWith({ [name]: next })}>Next page</a>}
    </nav>
  );
}

type ListProps<Row> = Omit<TableProps<Row>, 'rows'> & {
  query: Query<{ items: Row[]; next: string | number | null }>;
  cursor?: string;
};

// A page of a list. `empty` is for a list without any rows, and not for a filter without matches.
export function List<Row>({ query, cursor = 'after', empty, ...table }: ListProps<Row>) {
  const filtered = ['prefix', 'host', 'state', cursor].some((name) => place.value.searchParams.has(name));
  return (
    <Loaded query={query}>
      {({ items, next }) => (
        <>
          <Table
            {...table}
            rows={items}
            empty={
              next != null ? <Empty title="No match so far" hint="The next page continues the search." />
              : filtered ? <Empty title="Nothing matches" hint="Change or clear the filter." />
              : empty
            }
          />
          <Pager next={next} name={cursor} />
        </>
      )}
    </Loaded>
  );
}

export function Tabs({ tabs, current, small }: { tabs: [string, string][]; current: string; small?: boolean }) {
  return (
    <nav class={small ? 'chips' : 'tabs'}>
      {tabs.map(([label, to]) => (
        <a href={to} aria-current={label.toLowerCase() === current.toLowerCase() ? 'page' : undefined}>{label}</a>
      ))}
    </nav>
  );
}

// Sets the parameter `prefix` of the URL while the user types.
export function Filter({ label = 'Name starts with…' }: { label?: string }) {
  const prefix = place.value.searchParams.get('prefix') ?? '';
  const [typed, setTyped] = useState(prefix);
  useLayoutEffect(() => setTyped(prefix), [prefix]);
  useLayoutEffect(() => {
    if (typed === prefix) return;
    const timer = setTimeout(() => navigate(hrefWith({ prefix: typed, prefix_base64: '', after: '' }), true), 200);
    return () => clearTimeout(timer);
  }, [typed]);
  return (
    <input type="search" placeholder={label} aria-label={label} value={typed} onInput={(e) => setTyped(e.currentTarget.value)} />
  );
}

export function Meter({ used, most, label }: { used: number; most: number; label: string }) {
  const share = most > 0 ? Math.min(used / most, 1) : 0;
  return (
    <div class="meter">
      <span>{label}</span>
      {most > 0 && (
        <div>
          <div class={share >= 0.9 ? 'bad' : share >= 0.75 ? 'warn' : 'good'} style={{ width: `${100 * share}%` }} />
        </div>
      )}
    </div>
  );
}

// Gives a form's fields to `submit`. Ctrl+Enter submits from a text area too.
export function Form({ submit, children }: { submit: (fields: Record<string, string>) => void; children: Children }) {
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        submit(Object.fromEntries(new FormData(event.currentTarget, event.submitter)) as Record<string, string>);
      }}
      onKeyDown={(event) => event.key === 'Enter' && (event.ctrlKey || event.metaKey) && event.currentTarget.requestSubmit()}
    >
      {children}
    </form>
  );
}
