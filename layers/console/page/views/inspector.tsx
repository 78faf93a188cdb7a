// What programs are doing and waiting for, and the engine's tree of one node.
import { duration, short, visible } from '../format';
import { Badge, Card, type Column, Dash, Empty, Filter, Id, List, Name, Tabs, View } from '../parts';
import { useQuery } from '../query';
import type { Activity } from '../replies';
import { href, type Search } from '../router';

const INDENTS_MAX = 12;
const TONES: Record<string, string> = { handler: 'busy', region: 'busy', hold: 'good', obligation: 'good', unknown: 'warn' };

const span = (ms: number) => (ms > 0 ? duration(ms) : <Dash />);

function What({ row }: { row: Activity }) {
  return (
    <div style={{ paddingLeft: `${18 * Math.min(row.depth, INDENTS_MAX)}px` }}>
      <Badge state={row.kind} tone={TONES[row.kind] ?? 'plain'} /> {visible(row.name)}
    </div>
  );
}

function Program({ row }: { row: Activity }) {
  return (
    <>
      <Id id={row.node} to={href('/inspector', { node: row.node })} />{' '}
      {row.pid > 0 && <span title={visible(`pid ${row.pid} on ${row.host}`)}><Name text={row.program} /></span>}
    </>
  );
}

export function Inspector({ search: { node, engine, prefix, after } }: { search: Search }) {
  const query = useQuery('inspector/list', { node, engine: Boolean(engine), prefix, after: Number(after), limit: 200 }, 3000);
  const first = (row: Activity): boolean => query.data?.items.find((one) => one.node === row.node) === row;
  const tabs: [string, string][] = [['Activities', href('/inspector', { node })], ['Engine', href('/inspector', { node, engine: true })]];
  const program: Column<Activity> = ['Node', (row) => first(row) && <Program row={row} />];
  const object: Column<Activity> = ['Object', (row) => <Name text={row.store ? `${row.object} (in ${row.store})` : row.object} />];
  return (
    <View
      title={node ? `Node ${short(node)}` : 'Inspector'}
      above={node ? [['Inspector', href('/inspector')]] : []}
      actions={<Filter label="Activity, object or program…" />}
    >
      <Tabs tabs={tabs} current={engine ? 'Engine' : 'Activities'} />
      <Card>
        <List
          query={query}
          empty={<Empty title="Nothing is pending" hint="The programs of other teams appear only to a ticket with admin." />}
          columns={[
            program,
            ['Activity', (row) => <What row={row} />],
            ...(engine ? [] : [object]),
            ['Age', (row) => span(row.age_ms), 'number'],
            ['Time left', (row) => span(row.time_left_ms), 'number extra'],
            ['Awaits', (row) => <Name text={row.awaits} />, 'most awaits'],
          ]}
        />
      </Card>
    </View>
  );
}
