// Queues, their items and their dead letters.
import { Action } from '../action';
import { post } from '../api';
import { bytes, count, plural } from '../format';
import { Badge, Card, type Column, Count, Empty, Facts, Filter, Line, List, Loaded, Name, Preview, Tabs, View } from '../parts';
import { useQuery } from '../query';
import type { QueueItem } from '../replies';
import { href, type Search } from '../router';

export function Queues({ search: { prefix, after } }: { search: Search }) {
  return (
    <View title="Queues" actions={<Filter />}>
      <Card>
        <List
          query={useQuery('queues/list', { prefix, after })}
          id={({ name }) => name}
          empty={<Empty title="No queues" hint="The first item creates a queue." command="aspen queue put mail hello" />}
          columns={[
            ['Queue', ({ name }) => <Name text={name} to={href('/queue', { name })} />],
            ['Ready', (queue) => <Count value={queue.ready} />, 'number'],
            ['Delayed', (queue) => <Count value={queue.delayed} />, 'number extra'],
            ['In flight', (queue) => <Count value={queue.in_flight} />, 'number'],
            ['Dead', ({ name, dead }) => <Count value={dead} to={href('/queue', { name, dead: true })} alarm />, 'number'],
            ['Acknowledged', (queue) => <Count value={queue.acked} />, 'number extra'],
            ['Size', (queue) => bytes(queue.bytes), 'number extra'],
          ]}
        />
      </Card>
    </View>
  );
}

// Without an id, for all dead letters.
function DeadActions({ name, id }: { name: string; id?: number }) {
  const [what, all] = id ? [`the dead letter ${id} of ${name}`, ''] : [`all dead letters of ${name}`, ' all'];
  const run = (route: string, done: string) => async (): Promise<string> =>
    `${done} ${plural((await post<{ items: number }>(route, id ? { name, id } : { name, all: true })).items, 'item')}`;
  return (
    <>
      <Action label={`Redrive${all}`} question={`Redrive ${what}?`} effect="Each goes to the end of the queue, with no attempts counted." run={run('queues/redrive', 'Redrove')} />
      <Action label={`Discard${all}`} danger question={`Discard ${what}?`} effect="This cannot be undone." run={run('queues/discard', 'Discarded')} />
    </>
  );
}

export function Queue({ search: { name, dead, after } }: { search: Search }) {
  const query = useQuery('queues/get', { name });
  const items = useQuery('queues/items', { name, dead: Boolean(dead), after: Number(after) });
  const tabs: [string, string][] = [['Items', href('/queue', { name })], ['Dead letters', href('/queue', { name, dead: true })]];
  const own: Column<QueueItem>[] = dead
    ? [['Reason', (item) => <Line text={item.reason} />, 'half'], ['', ({ id }) => <DeadActions name={name} id={id} />, 'tools']]
    : [['Key', (item) => <Name text={item.key} />, 'extra'], ['State', (item) => <Badge state={item.state} />]];
  return (
    <View title={name} above={[['Queues', href('/queues')]]} actions={dead && Boolean(query.data?.dead) && <DeadActions name={name} />}>
      <Loaded query={query}>
        {(queue) => (
          <>
            <Facts
              facts={{
                Ready: count(queue.ready),
                Delayed: count(queue.delayed),
                'In flight': count(queue.in_flight),
                'Dead letters': <Count value={queue.dead} alarm />,
                Acknowledged: count(queue.acked),
                Consumers: count(queue.takers),
              }}
            />
            <Tabs tabs={tabs} current={dead ? 'Dead letters' : 'Items'} />
            <Card>
              <List
                query={items}
                id={({ id }) => id}
                empty={dead ? <Empty title="No dead letters" hint="An item ends here when it is rejected or has used all its attempts." /> : <Empty title="The queue is empty" />}
                columns={[
                  ['Id', ({ id }) => id, 'number'],
                  ['Payload', ({ value }) => <Preview value={value} />, dead ? 'half' : 'fill'],
                  ['Attempts', ({ attempt }) => <Count value={attempt} />, 'number extra'],
                  ...own,
                ]}
              />
            </Card>
          </>
        )}
      </Loaded>
    </View>
  );
}
