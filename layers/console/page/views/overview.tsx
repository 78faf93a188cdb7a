// The cluster at a glance.
import { useRef } from 'preact/hooks';
import { session } from '../action';
import { Chart } from '../chart';
import { bytes, count, plural, visible } from '../format';
import { metrics, sum } from '../metrics';
import { Badge, Card, Count, Dash, Empty, Failure, Id, Line, Loaded, Name, Table, View } from '../parts';
import { useQuery } from '../query';
import type { Member, Path, Peer } from '../replies';
import { href } from '../router';
import { PEERS_DRAWN_MAX, roleOf, Topology } from './topology';

const PEERS_LISTED_MAX = 100;
const PATHS_MAX = 32;
const PROBLEMS_SHOWN = 2;

function Tile({ label, value, to, alarm }: { label: string; value?: string | number; to: string; alarm?: boolean }) {
  return (
    <a class="card tile" href={to}>
      <span>{label}</span>
      <b class={alarm && value ? 'alarm' : ''}>{typeof value === 'number' ? count(value) : (value ?? '–')}</b>
    </a>
  );
}

function Tiles({ members }: { members?: Member[] }) {
  const { latest } = metrics.use();
  const total = (name: string): number | undefined => latest && sum(latest.values(name));
  const up = members?.filter((member) => member.reachable !== false).length;
  return (
    <div class="tiles">
      <Tile label="Members up" value={members && `${up} of ${members.length}`} to={href('/')} alarm={up !== members?.length} />
      <Tile label="Daemons" value={total('daemon_running')} to={href('/daemons')} />
      <Tile label="Ready jobs" value={total('jobs_ready')} to={href('/jobs', { state: 'ready' })} />
      <Tile label="Failed jobs" value={total('jobs_failed_retained')} to={href('/jobs', { state: 'failed' })} alarm />
      <Tile label="Dead letters" value={total('queues_dead')} to={href('/queues')} alarm />
      {!!total('actors_dead') && <Tile label="Actors' dead letters" value={total('actors_dead')} to={href('/actors')} alarm />}
    </div>
  );
}

// The doctor lists every daemon, so it runs seldom, and again when the health changes.
function Checks({ health }: { health: string }) {
  const query = useQuery('cluster/doctor', {}, health === 'healthy' ? 15_000 : 5000);
  return (
    <Card title="Health checks">
      <Loaded query={query}>
        {({ items }) => {
          const problems = items.filter(({ verdict }) => verdict !== 'ok');
          problems.sort((one, other) => one.verdict.localeCompare(other.verdict));
          const passed = items.filter(({ verdict }) => verdict === 'ok');
          const listed = (findings: typeof items) =>
            findings.map(({ verdict, check, detail, remedy }) => (
              <li>
                <div class="row"><Badge state={verdict} /><b>{check}</b></div>
                <p>{visible(detail)}</p>
                {remedy && <p class="remedy">{visible(remedy).split('`').map((part, i) => (i % 2 ? <code>{part}</code> : part))}</p>}
              </li>
            ));
          return (
            <div class="findings" tabIndex={0}>
              <ul>{listed(problems)}</ul>
              <details open={problems.length === 0}>
                <summary>{plural(passed.length, 'check')} passed</summary>
                <ul>{listed(passed)}</ul>
              </details>
            </div>
          );
        }}
      </Loaded>
    </Card>
  );
}

function Nodes({ members, peers, paths }: { members: Member[]; peers: Peer[]; paths: Map<string, Path> }) {
  const { latest } = metrics.use();
  const free = (member: Member): number | undefined => latest?.nodes[member.node_id]?.disk_free_bytes?.[''];
  return (
    <>
      <Card title="Members">
        <Table
          rows={members}
          columns={[
            ['Node', (member) => <Id id={member.node_id} />],
            ['Role', (member) => <Badge state={roleOf(member)} />],
            ['Address', (member) => <Name text={member.address} />],
            ['Trouble', (member) => <Line text={member.trouble ?? ''} />, 'fill extra'],
            ['Lag', (member) => (member.lag == null ? <Dash /> : <Count value={member.lag} />), 'number'],
            ['Free space', (member) => (free(member) === undefined ? <Dash /> : bytes(free(member)!)), 'number extra'],
          ]}
        />
      </Card>
      <Card title="Peers" tools={peers.length > PEERS_LISTED_MAX && `The first ${PEERS_LISTED_MAX} of ${count(peers.length)}`}>
        <Table
          rows={peers.slice(0, PEERS_LISTED_MAX)}
          empty={<Empty title="No peers" hint="Programs that use services, channels or daemons appear here." />}
          columns={[
            ['Node', (peer) => <Id id={peer.id} />],
            ['State', (peer) => <Badge state={peer.state} />],
            ['Program', (peer) => <Name text={peer.program && `${peer.program} (${peer.pid}) on ${peer.host}`} />],
            ['Tags', (peer) => <Line text={peer.tags.join(', ')} />, 'fill extra'],
            ['Address', (peer) => <Line text={peer.addresses[0] ?? ''} />, 'extra'],
            ['Path', (peer) => paths.get(peer.id)?.path ?? <Dash />, 'extra'],
          ]}
        />
      </Card>
    </>
  );
}

export function Overview() {
  const self = session.use().node;
  const status = useQuery('cluster/status', { timeout_ms: 3000 });
  const health = useQuery('cluster/health', { timeout_ms: 6000 });
  const known = useQuery('cluster/peers', { timeout_ms: 3000 });
  const members = status.data?.members ?? [];
  const peers = (known.data?.items ?? [])
    .filter(({ id, state }) => id !== self && state !== 'left' && !members.some(({ node_id }) => node_id === id))
    .sort((one, other) => Number(one.state === 'alive') - Number(other.state === 'alive') || one.id.localeCompare(other.id));
  const nodes = [...members.map(({ node_id }) => node_id), ...peers.slice(0, PEERS_DRAWN_MAX).map(({ id }) => id)];
  const pings = useQuery('cluster/paths', nodes.length > 0 ? { nodes: nodes.slice(0, PATHS_MAX).join(), timeout_ms: 2100 } : null);
  const paths = useRef(new Map<string, Path>()); // kept while the list of nodes changes
  if (pings.data) paths.current = new Map(pings.data.items.map((path) => [path.node, path]));
  const state = health.error ? undefined : health.data?.state;
  const problems = health.data?.problems.map((problem) => <div class="message">{visible(problem)}</div>) ?? [];
  return (
    <View title="Overview" state={state && <Badge state={state} />}>
      {health.error && <Failure error={health.error} retry />}
      {state && state !== 'healthy' && (
        <div class={`notice ${state === 'degraded' ? 'warn' : 'bad'}`} role="alert">
          <div>
            {problems.slice(0, PROBLEMS_SHOWN)}
            {problems.length > PROBLEMS_SHOWN && (
              <details><summary>{problems.length - PROBLEMS_SHOWN} more</summary>{problems.slice(PROBLEMS_SHOWN)}</details>
            )}
          </div>
        </div>
      )}
      <Tiles members={status.error ? undefined : status.data?.members} />
      <div class="columns wide-first">
        <Card title="Topology">
          <Loaded query={status}>{() => <Topology members={members} peers={peers} paths={paths.current} />}</Loaded>
        </Card>
        <Checks health={state ?? 'healthy'} />
      </div>
      <div class="charts">
        <Chart title="Store" unit="per second" lines={[['requests', 'requests', 'blue']]} />
        <Chart title="Latency" unit="ms" lines={[['quorum read', 'readMs', 'blue'], ['disk sync', 'syncMs', 'gold']]} />
        <Chart title="Jobs" unit="per second" lines={[['succeeded', 'jobs', 'green'], ['failed', 'failedJobs', 'red']]} />
        <Chart title="Calls" unit="per second" lines={[['served', 'calls', 'blue'], ['failed', 'failedCalls', 'red']]} />
        <Chart title="Channels" unit="per second" lines={[['messages', 'messages', 'blue']]} />
        <Chart title="Daemons" unit="per second" lines={[['events', 'events', 'blue']]} />
      </div>
      {status.data && <Nodes members={members} peers={peers} paths={paths.current} />}
    </View>
  );
}
