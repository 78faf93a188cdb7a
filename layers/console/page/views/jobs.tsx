// Kinds of jobs, the newest jobs, and schedules.
import { Action } from '../action';
import { post } from '../api';
import { duration } from '../format';
import { Badge, Card, type Column, Count, Dash, Empty, Filter, Line, List, Name, Tabs, Time, View } from '../parts';
import { useQuery } from '../query';
import { type Job, JOB_STATES, type JobKind } from '../replies';
import { href, hrefWith, type Search } from '../router';

const KINDS_SHOWN = 8;
const SEARCH_MS_MAX = 120_000;
const capital = (word: string): string => word[0].toUpperCase() + word.slice(1);

export function runTime(job: Job) {
  const end = job.state === 'running' ? Date.now() : job.finished_ms;
  return job.started_ms && end ? duration(Math.max(end - job.started_ms, 0)) : <Dash />;
}

function Pause({ kind: { name, paused } }: { kind: JobKind }) {
  return (
    <Action
      label={paused ? 'Resume' : 'Pause'}
      question={`${paused ? 'Resume' : 'Pause'} ${name}?`}
      effect={paused ? 'Workers get its jobs again.' : 'Workers get no more of its jobs. Running jobs finish, and new ones are accepted.'}
      run={() => post(paused ? 'jobs/resume' : 'jobs/pause', { kind: name }).then(() => `${paused ? 'Resumed' : 'Paused'} ${name}`)}
    />
  );
}

function Kinds({ search }: { search: Search }) {
  const query = useQuery('jobs/kinds', { prefix: search.kind || search.prefix, after: search.kinds, limit: search.kind ? 1 : KINDS_SHOWN });
  const one = query.data && { items: query.data.items.filter(({ name }) => name === search.kind), next: null };
  const counts = JOB_STATES.map(
    (state): Column<JobKind> => [
      capital(state),
      (kind) => <Count value={kind[state]} to={href('/jobs', { kind: kind.name, state })} alarm={state === 'failed'} />,
      ['ready', 'failed'].includes(state) ? 'number' : 'number extra',
    ],
  );
  const name = (kind: JobKind) => (
    <div class="row">
      <Name text={kind.name} to={href('/jobs', { kind: kind.name })} />
      {kind.paused ? <Badge state="paused" /> : kind.ready > 0 && kind.workers === 0 && <Badge state="no worker" tone="warn" />}
    </div>
  );
  return (
    <Card title={search.kind ? undefined : 'Kinds'} tools={!search.kind && <Filter />}>
      <List
        query={search.kind ? { ...query, data: one } : query}
        cursor="kinds"
        id={(kind) => kind.name}
        empty={<Empty title="No jobs yet" hint="A kind appears with its first job or worker." command="aspen job submit KIND" />}
        columns={[
          ['Kind', name],
          ['Workers', (kind) => <Count value={kind.workers} />, 'number extra'],
          ...counts,
          ['', (kind) => <Pause kind={kind} />, 'tools'],
        ]}
      />
    </Card>
  );
}

export function Jobs({ search }: { search: Search }) {
  // The cluster has no index by state, so it may have to read every job of a kind.
  const { kind, state, after } = search;
  const query = useQuery('jobs/list', { kind, state, after, timeout_ms: state ? SEARCH_MS_MAX : null });
  const tabs = ['all', ...JOB_STATES].map((one): [string, string] => [
    capital(one),
    hrefWith({ state: one === 'all' ? '' : one, after: '' }),
  ]);
  return (
    <View title={search.kind || 'Jobs'} above={search.kind ? [['Jobs', href('/jobs')]] : []}>
      <Kinds search={search} />
      <Card title="Newest jobs" tools={<Tabs small tabs={tabs} current={search.state || 'all'} />}>
        <List
          query={query}
          id={(job) => job.id}
          empty={<Empty title="No jobs" hint="Finished jobs are kept for 24 hours by default." />}
          columns={[
            ['Job', (job) => <Name text={job.id} to={href('/job', { id: job.id })} />],
            ['State', (job) => <Badge state={job.state} />],
            ['Note or error', (job) => <Line text={job.state === 'succeeded' ? job.note : job.error || job.note} />, 'fill extra'],
            ['Starts', (job) => <Count value={job.attempt} />, 'number extra'],
            ['Run time', runTime, 'number extra'],
            ['Submitted', (job) => <Time ms={job.submitted_ms} />, 'number'],
          ]}
        />
      </Card>
    </View>
  );
}

export function Schedules({ search }: { search: Search }) {
  return (
    <View title="Schedules">
      <Card>
        <List
          query={useQuery('jobs/schedules', { after: search.after })}
          empty={<Empty title="No schedules" hint="A schedule submits jobs at an interval or by a cron expression." command="aspen schedule --help" />}
          columns={[
            ['Schedule', (one) => <Name text={one.name} />],
            ['Kind', (one) => <Name text={one.kind} to={href('/jobs', { kind: one.kind })} />],
            ['When', (one) => (one.cron ? <Line mono text={`${one.cron} ${one.time_zone}`} /> : `every ${duration(one.every_ms)}`)],
            ['Last job', (one) => <Name text={one.last_job} to={href('/job', { id: one.last_job })} />, 'extra'],
            ['Next', (one) => <Time ms={one.next_ms} />, 'number'],
          ]}
        />
      </Card>
    </View>
  );
}
