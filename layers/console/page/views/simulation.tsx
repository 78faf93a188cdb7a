// The timeline that a failed simulation has written. The file is read in the browser, and sent nowhere.
import { useState } from 'preact/hooks';
import { count, visible } from '../format';
import { Badge, Card, Code, Empty, Facts, Line, Name, Table, View } from '../parts';

type Happening = { seconds: number; host: number; kind: string; text: string; lasted: number };
type Timeline = { test: string; seed: string; failure: string; replay: string; hosts: string[]; dropped: number; events: Happening[] };

const FILE_BYTES_MAX = 128 << 20;
const PAGE_ROWS = 500;
const TONES = new Map([['failure', 'bad'], ['fault', 'bad'], ['error', 'warn'], ['repair', 'good'], ['note', 'busy'], ['cluster', 'done']]);

async function read(file: File): Promise<Timeline> {
  if (file.size > FILE_BYTES_MAX) throw new Error('it is larger than 128 MiB');
  const given = JSON.parse(await file.text());
  if (given?.format !== 'aspen-timeline' || given.version !== 1) throw new Error('it is not in the format aspen-timeline 1');
  const [test, seed, failure, replay] = [given.test, given.seed, given.failure, given.replay].map(String);
  const events = (given.events as Happening[]).map(({ seconds, host, kind, text, lasted }) => (
    { seconds: Number(seconds), host: Number(host), kind: String(kind), text: String(text), lasted: Number(lasted) }
  ));
  return { test, seed, failure, replay, hosts: given.hosts.map(String), dropped: Number(given.dropped), events };
}

function Events({ timeline: { hosts, events, dropped } }: { timeline: Timeline }) {
  const [host, setHost] = useState(-1);
  const [calls, setCalls] = useState(true);
  const [rows, setRows] = useState(PAGE_ROWS);
  const chosen = events.filter((event) => (host < 0 || event.host === host) && (calls || event.kind !== 'call'));
  const tools = (
    <>
      <select aria-label="Host" onChange={(event) => setHost(Number(event.currentTarget.value))}>
        <option value={-1}>All hosts</option>
        {hosts.map((name, index) => <option value={index}>{visible(name)}</option>)}
      </select>
      <button onClick={() => setCalls(!calls)}>{calls ? 'Hide successful calls' : 'Show successful calls'}</button>
      {chosen.length > rows && <button onClick={() => setRows(2 * rows)}>Show earlier events</button>}
    </>
  );
  return (
    <Card title="Timeline" tools={tools}>
      <Table
        rows={chosen.slice(-rows)}
        empty={<Empty title="No events" />}
        columns={[
          ['Seconds', ({ seconds }) => seconds.toFixed(4), 'number'],
          ['Host', (event) => <Name text={hosts[event.host] ?? ''} />],
          ['Kind', ({ kind }) => <Badge state={kind} tone={TONES.get(kind) ?? 'plain'} />],
          ['Event', ({ text }) => <Line text={text} />, 'fill'],
          ['Took', ({ lasted }) => (lasted > 0 ? `${(1000 * lasted).toFixed(1)} ms` : ''), 'number extra'],
        ]}
      />
      {dropped > 0 && <p class="note">{`${count(dropped)} earlier events were not kept.`}</p>}
    </Card>
  );
}

export function Simulation() {
  const [timeline, setTimeline] = useState<Timeline>();
  const [problem, setProblem] = useState('');
  const choose = (file?: File): void => {
    setTimeline(undefined);
    setProblem('');
    if (file) read(file).then(setTimeline, (error: Error) => setProblem(`${file.name} is not a timeline: ${error.message}`));
  };
  const input = <input type="file" accept=".json" aria-label="Timeline file" onChange={(event) => choose(event.currentTarget.files?.[0])} />;
  return (
    <View title="Simulations" actions={input}>
      {problem && <div class="notice bad" role="alert">{visible(problem)}</div>}
      {timeline ? (
        <>
          <Facts facts={{ Test: <Name text={timeline.test} />, Seed: <Name text={timeline.seed} /> }} />
          <Card title="Failure"><Code text={timeline.failure} tone="bad" /></Card>
          <Card title="Replay"><Code text={timeline.replay} /></Card>
          <Events timeline={timeline} />
        </>
      ) : (
        <Card><Empty title="Choose a timeline" hint="A simulated test that fails writes one into aspen-timelines/." /></Card>
      )}
    </View>
  );
}
