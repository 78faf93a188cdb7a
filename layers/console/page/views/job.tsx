// One job: its attempts with their stack traces, a workflow's waits, values and timeline, and its log.
import { Action } from '../action';
import { post } from '../api';
import { clock, duration, visible } from '../format';
import { Badge, Card, Code, Facts, Id, Loaded, Name, Pager, Preview, Table, Time, toneOf, View, Whole } from '../parts';
import { type Query, useQuery } from '../query';
import type { Job as Info, JobEvent } from '../replies';
import { href, type Search } from '../router';
import { runTime } from './jobs';

function SendSignal({ id, label, name }: { id: string; label: string; name?: string }) {
  const fields = (
    <>
      <label>Name<input name="name" required defaultValue={name} /></label>
      <label>Value, as JSON<input name="json_text" class="mono" defaultValue="true" /></label>
    </>
  );
  return (
    <Action
      label={label}
      question={`Send a signal to ${id}?`}
      effect="The workflow gets the value when it waits for this name."
      fields={fields}
      run={(given) => post('jobs/signal', { id, ...given }).then(() => `Sent ${given.name} to ${id}`)}
    />
  );
}

function Actions({ job: { id, state, steps } }: { job: Info }) {
  if (state === 'succeeded') return null;
  if (state === 'failed' || state === 'cancelled') {
    const effect = `It becomes ready again, with all its attempts.${steps > 0 ? ' Recorded steps do not run again.' : ''}`;
    return <Action label="Retry" question={`Retry ${id}?`} effect={effect} run={() => post('jobs/retry', { id }).then(() => `Retried ${id}`)} />;
  }
  return (
    <>
      {(state === 'delayed' || steps > 0) && <SendSignal id={id} label="Send a signal" />}
      <Action
        label="Cancel job"
        danger
        question={`Cancel ${id}?`}
        effect="A running attempt is asked to stop. A workflow first compensates its steps."
        run={async () => ((await post<{ changed: boolean }>('jobs/cancel', { id })).changed ? `Cancelled ${id}` : `${id} had already ended`)}
      />
    </>
  );
}

function Failures({ id }: { id: string }) {
  const query = useQuery('jobs/failures', { id });
  if (query.data?.items.length === 0) return null;
  return (
    <Card title="Failed attempts">
      <Loaded query={query}>
        {({ items }) =>
          items.toReversed().map((failure, i) => (
            <details key={failure.attempt} open={i === 0}>
              <summary>
                <span><b>Attempt {failure.attempt}</b> <span class="alarm">{visible(failure.error)}</span></span>
                <span class="faint"><Id id={failure.worker} /> · <Time ms={failure.time_ms} /></span>
              </summary>
              <Code text={failure.trace || 'No stack trace: the attempt timed out, its worker ended, or it gave none.'} />
            </details>
          ))
        }
      </Loaded>
    </Card>
  );
}

// Most jobs are no workflows, and an earlier release has no waits or values to read.
const hasRows = ({ data, error }: Query<{ items: unknown[] }>): boolean =>
  data ? data.items.length > 0 : error !== undefined && error.code !== 'UNSUPPORTED';

function Waits({ id }: { id: string }) {
  const query = useQuery('jobs/waits', { id });
  if (!hasRows(query)) return null;
  return (
    <Card title="Waiting for">
      <Loaded query={query}>
        {({ items }) => (
          <Table
            rows={items}
            columns={[
              ['Kind', ({ kind }) => <Badge state={kind} />],
              ['Name', ({ kind, name }) => <Name text={name} to={kind === 'child' ? href('/job', { id: name }) : undefined} />, 'fill'],
              ['Deadline', (wait) => <Time ms={wait.until_ms} />, 'number'],
              ['', ({ kind, name }) => kind === 'signal' && <SendSignal id={id} label="Send" name={name} />, 'number'],
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

function Values({ id }: { id: string }) {
  const query = useQuery('jobs/values', { id });
  if (!hasRows(query)) return null;
  return (
    <Card title="Published values">
      <Loaded query={query}>
        {({ items }) => (
          <Table
            rows={items}
            columns={[
              ['Name', ({ name }) => <Name text={name} />],
              ['Value', ({ value }) => <Preview value={value} />, 'fill'],
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

// Only a workflow has one. An event has only its own time, so its bar begins at the event before it.
function Timeline({ job }: { job: Info }) {
  const query = useQuery('jobs/history', { id: job.id });
  const events = query.data?.items ?? [];
  if (!query.error && events.every(({ kind }) => kind === 'attempt' || kind === 'failure')) return null;
  const start = query.data?.omitted ? events[0].time_ms : job.submitted_ms;
  const end = Math.max(job.finished_ms || Date.now(), events.at(-1)?.time_ms ?? 0, start + 1);
  const rows = events.map((event, i) => {
    const waits = event.kind === 'wait' || event.kind === 'sleep';
    const instant = ['attempt', 'signal', 'result', 'error', 'timeout', 'send'].includes(event.kind);
    const from = waits || instant ? event.time_ms : (events[i - 1]?.time_ms ?? start);
    return { ...event, from: Math.max(from, start), to: Math.max(waits ? (events[i + 1]?.time_ms ?? end) : event.time_ms, start) };
  });
  const share = (ms: number): string => `${(100 * ms) / (end - start)}%`;
  const name = ({ kind, name, attempt }: JobEvent) =>
    kind === 'attempt' ? attempt : <Name text={name} to={['child', 'result', 'error'].includes(kind) ? href('/job', { id: name }) : undefined} />;
  return (
    <Card title="Timeline" tools={<span class="faint">{query.data?.omitted ? 'The newest events, over ' : ''}{duration(end - start)}</span>}>
      <Loaded query={query}>
        {() => (
          <Table
            rows={rows}
            columns={[
              ['At', (row) => <span title={clock(row.time_ms)}>+{duration(Math.max(row.time_ms - start, 0))}</span>, 'number'],
              ['Event', (row) => <Badge state={row.kind} />],
              ['Name', name],
              ['Value', (row) => <Preview value={row.value} />, 'half extra'],
              [
                '',
                ({ kind, from, to }) => (
                  <div class="track" title={duration(to - from)}>
                    <div class={toneOf(kind)} style={{ left: share(from - start), width: share(to - from) }} />
                  </div>
                ),
                'half',
              ],
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

function JobLog({ id, after }: { id: string; after: string }) {
  const { data } = useQuery('jobs/log', { id, after: Number(after) });
  if (!data || (data.items.length === 0 && !after)) return null;
  return (
    <Card title="Log">
      <Code text={data.items.map((line) => `${clock(line.time_ms)}  ${line.text}`).join('\n')} />
      <Pager next={data.next} />
    </Card>
  );
}

export function Job({ search: { id, after } }: { search: Search }) {
  const query = useQuery('jobs/get', { id }, 1000);
  const kind = id.replace(/\/\d+$/, '');
  return (
    <View
      title={id}
      above={[['Jobs', href('/jobs')], [kind, href('/jobs', { kind })]]}
      state={query.data && <Badge state={query.data.state} />}
      actions={query.data && <Actions job={query.data} />}
    >
      <Loaded query={query}>
        {(job) => (
          <>
            {job.error && job.state !== 'succeeded' && <div class="notice bad"><span class="message">{visible(job.error)}</span></div>}
            <Facts
              facts={{
                Submitted: <Time ms={job.submitted_ms} />,
                Starts: job.attempt, // a workflow starts again after each wait
                'Last run time': runTime(job),
                Worker: <Id id={job.worker} />,
                Priority: job.priority,
                Progress: job.percent > 0 || job.note ? `${job.percent}% ${visible(job.note)}` : null,
              }}
            />
            <Waits id={id} />
            <Values id={id} />
            <Failures id={id} />
            <Timeline job={job} />
            <div class="columns">
              <Card title="Payload"><Whole value={job.payload} /></Card>
              {job.result && <Card title="Result"><Whole value={job.result} /></Card>}
              {job.result_blob && (
                <Card title="Result"><p class="pad">Stored as the blob <Id id={job.result_blob} to={href('/blob', { digest: job.result_blob })} /></p></Card>
              )}
            </div>
            <JobLog id={id} after={after} />
          </>
        )}
      </Loaded>
    </View>
  );
}
