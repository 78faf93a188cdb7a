// Mirrors of other clusters' data.
import { bytes, duration, visible } from '../format';
import { Badge, Card, Count, Dash, Empty, Id, Loaded, Name, Table, View } from '../parts';
import { useQuery } from '../query';
import type { Mirror } from '../replies';

const tone = ({ state, problem }: Mirror): string => (state === 'stopped' ? 'bad' : problem ? 'warn' : state === 'following' ? 'good' : 'busy');

export function Mirrors() {
  return (
    <View title="Mirrors">
      <Loaded query={useQuery('mirror/list', {})}>
        {({ mirrors }) => (
          <>
            <Card>
              <Table
                rows={mirrors}
                empty={<Empty title="No mirrors" hint="A mirror copies data from another cluster." command="aspen mirror add NAME --from TICKET --prefix P" />}
                columns={[
                  ['Name', ({ name }) => <Name text={name} />],
                  ['State', (mirror) => <Badge state={mirror.state} tone={tone(mirror)} />],
                  ['Kind', ({ kind }) => kind, 'extra'],
                  ['Into', ({ into }) => <Name text={into} />, 'most extra'],
                  ['Origin', ({ path }) => (path[0] ? <Id id={path[0]} /> : <Dash />), 'extra'],
                  ['Lag', ({ lag_ms }) => duration(lag_ms), 'number'],
                  ['Behind', ({ behind }) => <Count value={behind} />, 'number extra'],
                  ['Received', ({ received_bytes }) => bytes(received_bytes), 'number extra'],
                  ['Last contact', ({ last_contact_ms: ms }) => (ms === null ? 'never' : `${duration(ms)} ago`), 'number extra'],
                ]}
              />
            </Card>
            {mirrors.filter(({ problem }) => problem).map((mirror) => (
              <div key={mirror.name} class={`notice ${tone(mirror)}`}>
                <span class="message">{visible(mirror.problem)}</span>
              </div>
            ))}
          </>
        )}
      </Loaded>
    </View>
  );
}
