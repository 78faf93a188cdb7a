// Locks, quotas and the audit log.
import { bytes, count, hex, plural } from '../format';
import { Badge, Card, Empty, Filter, Id, Line, List, Meter, Name, Time, View } from '../parts';
import { useQuery } from '../query';
import type { Claim } from '../replies';
import type { Search } from '../router';

export function Locks({ search: { prefix, after } }: { search: Search }) {
  const query = useQuery('locks/list', { prefix, after });
  const first = (claim: Claim): boolean => query.data?.items.find(({ name }) => name === claim.name) === claim;
  return (
    <View title="Locks" actions={<Filter />}>
      <Card>
        <List
          query={query}
          empty={<Empty title="Nothing is locked" hint="Locks, semaphores and elections appear while they are held." command="aspen lock deploy -- sleep 60" />}
          columns={[
            ['Name', (claim) => first(claim) && <Name text={claim.name} />],
            ['Kind', (claim) => first(claim) && <span class="faint">{`${claim.kind}, ${plural(claim.waiters, 'waiter')}`}</span>, 'extra'],
            ['Claim', (claim) => <><Badge state={claim.waiting ? 'waiting' : 'holder'} />{claim.shared && ' shared'}</>],
            ['Program', (claim) => <Line text={claim.program && `${claim.program} (${claim.pid}) on ${claim.host}`} />, 'fill extra'],
            ['Node', (claim) => <Id id={claim.node} />, 'extra'],
            ['Fencing token', (claim) => (!claim.waiting && claim.token) || '', 'number extra'],
            ['Since', (claim) => <Time ms={claim.since_ms} />, 'number'],
          ]}
        />
      </Card>
    </View>
  );
}

export function Quotas() {
  const meter = (used: number, most: number, show: (value: number) => string) => (
    <Meter used={used} most={most} label={most > 0 ? `${show(used)} of ${show(most)}` : `${show(used)}, no limit`} />
  );
  return (
    <View title="Quotas">
      <Card>
        <List
          query={useQuery('quotas/list')}
          empty={<Empty title="No quotas" hint="A quota limits the bytes and keys under a prefix." command="aspen quota --help" />}
          columns={[
            ['Prefix', (quota) => <Name text={quota.prefix ?? hex(quota.prefix_base64!)} />],
            ['Bytes', (quota) => meter(quota.bytes, quota.bytes_max, bytes)],
            ['Keys', (quota) => meter(quota.keys, quota.keys_max, count)],
            [
              'Covers',
              ({ use }) => <Line text={Object.entries(use).filter(([, size]) => size > 0).map(([kind, size]) => `${kind} ${bytes(size)}`).join(', ') || (Object.keys(use).length ? 'all data' : 'keys')} />,
              'half extra',
            ],
          ]}
        />
      </Card>
    </View>
  );
}

export function Audit({ search: { after } }: { search: Search }) {
  return (
    <View title="Audit log">
      <Card>
        <List
          query={useQuery('audit/list', { after: Number(after) || null }, 5000)}
          empty={<Empty title="No administrative actions yet" hint="Drains, revocations, quotas and changes of members are recorded here." />}
          columns={[
            ['When', (entry) => <Time ms={entry.time_ms} />],
            ['Action', (entry) => <Badge state={entry.action} tone="plain" />],
            ['Target', (entry) => <Line mono text={entry.target} />, 'half'],
            ['Detail', (entry) => <Line text={entry.detail} />, 'half extra'],
            ['By node', (entry) => <Id id={entry.by} />, 'extra'],
            ['Ticket', (entry) => <code title={entry.ticket}>{entry.ticket.slice(0, 15)}</code>, 'extra'],
          ]}
        />
      </Card>
    </View>
  );
}
