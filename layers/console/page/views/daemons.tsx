// Daemons by host, and their migrations.
import { useLayoutEffect } from 'preact/hooks';
import { Action } from '../action';
import { post } from '../api';
import { bytes, count, duration, plural, short, visible } from '../format';
import { metrics } from '../metrics';
import { Badge, Card, Count, Empty, Facts, Filter, Id, Line, List, Loaded, Name, Preview, Table, Time, View } from '../parts';
import { useQuery } from '../query';
import type { Daemon as Info, Host } from '../replies';
import { href, hrefWith, type Search } from '../router';
import { Store } from '../store';

const PHASES = ['snapshot', 'transfer', 'restore', 'replay', 'cutover', 'complete'];
const MOVES_MAX = 5;
const SEEN_MAX = 10_000;

// The cluster keeps no list of moves. These are the changes of host that this page has seen.
const moves = new Store<{ name: string; from: string; to: string; ms: number }[]>([]);
const hostsSeen = new Map<string, string>();

function useMoves(daemons: Info[] | undefined): void {
  useLayoutEffect(() => {
    if (hostsSeen.size > SEEN_MAX) hostsSeen.clear();
    for (const { name, host } of daemons?.filter((daemon) => daemon.host) ?? []) {
      const from = hostsSeen.get(name) ?? host;
      hostsSeen.set(name, host);
      if (from !== host) moves.set([{ name, from, to: host, ms: Date.now() }, ...moves.value].slice(0, MOVES_MAX));
    }
  }, [daemons]);
}

export const Phase = ({ phase }: { phase: string }) => <Badge state={phase} tone={phase === 'running' ? 'good' : undefined} />;

function Steps({ phase }: { phase: string }) {
  const now = PHASES.indexOf(phase);
  return (
    <ol class="steps">
      {PHASES.map((name, i) => <li class={i < now ? 'past' : ''} aria-current={i === now ? 'step' : undefined}>{name}</li>)}
    </ol>
  );
}

// The metrics name the migrations of daemons that are not on this page of the list.
function Migrations({ daemons, only }: { daemons: Info[]; only?: string }) {
  const counted = Object.entries(metrics.use().latest?.nodes ?? {}).flatMap(([from, values]) =>
    Object.entries(values.daemon_migrating ?? {}).map(([name, step]) => ({ name, from, to: '', phase: PHASES[step - 1], ms: 0 })),
  );
  const rows = [
    ...daemons.filter(({ phase }) => PHASES.includes(phase)).map(({ name, host, target, phase }) => ({ name, from: host, to: target, phase, ms: 0 })),
    ...counted.filter((one) => !daemons.some(({ name }) => name === one.name)),
    ...moves.use().map((move) => ({ ...move, phase: '' })),
  ].filter(({ name }) => !only || name === only);
  if (rows.length === 0) return null;
  return (
    <Card title="Migrations">
      <Table
        rows={rows}
        columns={[
          ['Daemon', ({ name }) => <Name text={name} to={href('/daemon', { name })} />],
          ['From', (row) => <Id id={row.from} />],
          ['To', (row) => <Id id={row.to} />],
          ['Progress', (row) => (row.ms ? <><Badge state="moved" tone="good" /> <Time ms={row.ms} /></> : <Steps phase={row.phase} />)],
        ]}
      />
    </Card>
  );
}

function DaemonAction({ daemon: { name, host, phase }, hosts = [] }: { daemon: Info; hosts?: Host[] }) {
  if (phase === 'exited') {
    const resume = () => post('daemons/resume', { name }).then(() => `Resumed ${name}`);
    return <Action label="Resume" question={`Resume ${name}?`} effect="It starts again, with its state." run={resume} />;
  }
  const migrate = async ({ to }: Record<string, string>): Promise<string> => {
    const done = await post<{ host: string; pause_ms: number }>('daemons/migrate', { name, to, timeout_ms: 120_000 });
    return `Moved ${name} to ${short(done.host)}, with a pause of ${duration(done.pause_ms)}`;
  };
  const targets = hosts.filter(({ id, state }) => id !== host && state === 'active');
  const choice = (
    <label>
      Target host
      <select name="to">
        <option value="">Any other host</option>
        {targets.map(({ id, daemons }) => <option value={id}>{`${short(id)} (${plural(daemons, 'daemon')})`}</option>)}
      </select>
    </label>
  );
  const effect = 'It moves with its state. If the migration fails, it keeps running where it is.';
  return phase === 'running' ? <Action label="Migrate" question={`Migrate ${name}?`} effect={effect} fields={choice} run={migrate} /> : null;
}

function HostAction({ host: { id, state, daemons } }: { host: Host }) {
  const drains = state === 'active';
  return (
    <Action
      label={drains ? 'Drain' : 'Uncordon'}
      danger={drains}
      question={`${drains ? 'Drain' : 'Uncordon'} the host ${short(id)}?`}
      effect={drains ? `It takes no more daemons, and moves its ${plural(daemons, 'daemon')} to other hosts.` : 'It takes daemons again.'}
      run={() => post(drains ? 'hosts/drain' : 'hosts/uncordon', { id }).then(() => `${drains ? 'Draining' : 'Uncordoned'} ${short(id)}`)}
    />
  );
}

// Listing hosts needs the permission admin. Without it the list of daemons still works.
export function Hosts({ hosts = [], chosen }: { hosts?: Host[]; chosen: string }) {
  const peers = useQuery('cluster/peers', {}, 10_000).data?.items;
  const about = (id: string): string => {
    const peer = peers?.find((one) => one.id === id);
    return peer ? peer.tags.join(', ') || `${peer.program} on ${peer.host}` : '';
  };
  return (
    <div class="hosts">
      {hosts.map((host) => (
        <section key={host.id} class={host.id === chosen ? 'card host chosen' : 'card host'} aria-label={`Host ${short(host.id)}`}>
          <div class="row spread">
            <Id id={host.id} to={hrefWith({ host: host.id === chosen ? '' : host.id, after: '' })} />
            <Badge state={host.state} />
          </div>
          <div class="faint"><Line text={host.problem || about(host.id)} /></div>
          <div class="row spread">
            <span><b>{count(host.daemons)}</b> {host.daemons === 1 ? 'daemon' : 'daemons'}</span>
            <HostAction host={host} />
          </div>
        </section>
      ))}
    </div>
  );
}

export function HostFilter({ host }: { host: string }) {
  return <>{host && <a class="button" href={hrefWith({ host: '', after: '' })}>Show all hosts</a>}<Filter /></>;
}

export function Daemons({ search: { prefix, after, host } }: { search: Search }) {
  const query = useQuery('daemons/list', { prefix, after, host }, 1000);
  const hosts = useQuery('hosts/list').data?.items;
  useMoves(query.data?.items);
  return (
    <View title="Daemons">
      <Hosts hosts={hosts} chosen={host} />
      <Migrations daemons={query.data?.items ?? []} />
      <Card title={host ? `On ${short(host)}` : 'On all hosts'} tools={<HostFilter host={host} />}>
        <List
          query={query}
          id={({ name }) => name}
          empty={<Empty title="No daemons" hint="A program registers a kind, and then anyone can spawn one." command="aspen daemon spawn KIND NAME" />}
          columns={[
            ['Daemon', ({ name }) => <Name text={name} to={href('/daemon', { name })} />],
            ['Kind', ({ kind }) => <Name text={kind} />, 'extra'],
            ['Phase', ({ phase }) => <Phase phase={phase} />],
            ['Host', (daemon) => <Id id={daemon.host} to={hrefWith({ host: daemon.host, after: '' })} />],
            ['Problem', (daemon) => <Line text={daemon.problem || (daemon.phase === 'exited' ? daemon.exit_reason : '')} />, 'fill extra'],
            ['Epoch', ({ epoch }) => <Count value={epoch} />, 'number extra'],
            ['', (daemon) => <DaemonAction daemon={daemon} hosts={hosts} />, 'tools extra'],
          ]}
        />
      </Card>
    </View>
  );
}

function QuarantineActions({ name, id }: { name: string; id: number }) {
  const run = (route: string, done: string) => () => post(route, { name, id }).then(() => `${done} ${id}`);
  return (
    <>
      <Action label="Retry" question={`Retry ${id}?`} effect="It is delivered again. If it fails, it returns here." run={run('daemons/retry', 'Retried')} />
      <Action label="Discard" danger question={`Discard ${id}?`} effect="This cannot be undone." run={run('daemons/discard', 'Discarded')} />
    </>
  );
}

function Quarantine({ name, after }: { name: string; after: string }) {
  const query = useQuery('daemons/quarantine', { name, after: Number(after) });
  if (!after && !query.data?.items.length) return null;
  return (
    <Card title="Quarantine">
      <List
        query={query}
        id={({ id }) => String(id)}
        empty={<Empty title="No more events" hint="Failed events and refused outputs are kept here." />}
        columns={[
          ['Id', ({ id }) => String(id)],
          ['Data', ({ data }) => <Preview value={data} />, 'half extra'],
          ['Reason', ({ reason }) => <Line text={reason} />, 'half'],
          ['', ({ id }) => <QuarantineActions name={name} id={id} />, 'tools'],
        ]}
      />
    </Card>
  );
}

export function Daemon({ search: { name, after } }: { search: Search }) {
  const query = useQuery('daemons/get', { name }, 1000);
  const hosts = useQuery('hosts/list', {}, 10_000).data?.items;
  const figures = useQuery('daemons/statistics', query.data?.host ? { name } : null).data;
  useMoves(query.data && [query.data]);
  return (
    <View
      title={name}
      above={[['Daemons', href('/daemons')]]}
      state={query.data && <Phase phase={query.data.phase} />}
      actions={query.data && <DaemonAction daemon={query.data} hosts={hosts} />}
    >
      <Loaded query={query}>
        {(daemon) => (
          <>
            {daemon.problem && <div class="notice bad"><span class="message">{visible(daemon.problem)}</span></div>}
            <Facts
              facts={{
                Kind: <Name text={daemon.kind} />,
                Host: <Id id={daemon.host} to={href('/daemons', { host: daemon.host })} />,
                Epoch: daemon.epoch,
                'Code version': daemon.version,
                Supervisor: <Name text={daemon.group} to={href('/supervisors', { prefix: daemon.group })} />,
                'Last exit': <Name text={daemon.exit_reason} />,
              }}
            />
            <Facts
              facts={{
                'Events processed': figures && count(figures.processed),
                'Events failed': figures && count(figures.failed),
                Mailbox: figures && count(figures.mailbox),
                Quarantined: figures && <Count value={figures.quarantined} alarm />,
                'Last snapshot': figures && bytes(figures.state_bytes),
                Subscriptions: <Name text={daemon.subscriptions.join(', ')} />,
              }}
            />
            <Quarantine name={name} after={after} />
            <Migrations daemons={[daemon]} only={name} />
          </>
        )}
      </Loaded>
    </View>
  );
}
