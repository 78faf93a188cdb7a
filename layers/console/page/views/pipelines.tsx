// Runs of a repository's pipeline, with live logs.
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { Action } from '../action';
import { type ApiError, post, read } from '../api';
import { bytes, duration, visible } from '../format';
import { Badge, Card, Dash, Empty, Facts, Failure, Id, Line, Loaded, Name, Pager, Table, Time, toneOf } from '../parts';
import { poll, useQuery } from '../query';
import type { Run, Step } from '../replies';
import { href, hrefWith, type Search } from '../router';
import { RepoView } from './forge';

const LOG_LENGTH_MAX = 512 << 10; // the end is kept

const isActive = ({ state }: Run): boolean => state === 'queued' || state === 'running';
const elapsed = (from: number, to: number) => (from ? duration(Math.max((to || Date.now()) - from, 0)) : <Dash />);
const refName = ({ ref, patch }: Run): string => (patch ? `patch ${patch.slice(0, 8)}` : ref.replace(/^refs\/(heads|tags)\//, ''));

export function Pipelines({ search: { repo, after } }: { search: Search }) {
  return (
    <RepoView repo={repo} tab="Pipelines">
      <Card>
        <Loaded query={useQuery('ci/list', { repo, before: Number(after) || null })}>
          {({ runs, more }) => (
            <>
              <Table
                rows={runs}
                empty={<Empty title="No runs" hint="Push a commit that has .aspen/ci.json, and start a runner." command="aspen ci runner" />}
                columns={[
                  ['Run', ({ run }) => <a href={href('/pipeline', { repo, run })}>#{run}</a>],
                  ['State', ({ state }) => <Badge state={state} />],
                  ['Commit', ({ subject }) => <Line text={subject} />, 'fill'],
                  ['Ref', (run) => <Name text={refName(run)} />, 'extra'],
                  ['Steps', ({ steps }) => steps.map(({ name, state }) => <span class={`dot ${toneOf(state)}`} title={`${name}: ${state}`} />), 'extra'],
                  ['Duration', (run) => elapsed(run.created_ms, run.finished_ms), 'number extra'],
                  ['Started', (run) => <Time ms={run.created_ms} />, 'number extra'],
                ]}
              />
              <Pager next={more ? runs.at(-1)!.run : null} />
            </>
          )}
        </Loaded>
      </Card>
    </RepoView>
  );
}

// Drops colours and other escape sequences, and keeps what a progress line showed last.
function withoutEscapes(text: string): string {
  // eslint-disable-next-line no-control-regex
  const lines = text.replace(/\x1b\[[0-9;?]*[A-Za-z]/g, '').split(/\r?\n/);
  return lines.map((line) => line.split('\r').findLast(Boolean) ?? '').join('\n');
}

function StepLog({ repo, run, step }: { repo: string; run: number; step: Step }) {
  const [log, setLog] = useState<{ text: string; cut?: boolean; error?: ApiError }>({ text: '' });
  const box = useRef<HTMLPreElement>(null);
  const follows = useRef(true);
  useLayoutEffect(() => {
    let [text, offset] = ['', 0];
    return poll(500, async (signal) => {
      try {
        for (;;) {
          const part = await read('ci/log', { repo, run, step: step.name, attempt: step.attempt, offset }, signal);
          [text, offset] = [(text + part.text).slice(-LOG_LENGTH_MAX), part.offset];
          setLog({ text, cut: text.length === LOG_LENGTH_MAX });
          if (part.done || !part.text) return !part.done;
        }
      } catch (error) {
        setLog({ text, error: error as ApiError });
        return true;
      }
    });
  }, []);
  useLayoutEffect(() => void (follows.current && box.current!.scrollTo(0, box.current!.scrollHeight)), [log.text]);
  const scrolled = ({ scrollTop, clientHeight, scrollHeight }: HTMLElement) => (follows.current = scrollTop + clientHeight > scrollHeight - 20);
  return (
    <>
      {log.error && <Failure error={log.error} />}
      <pre ref={box} class="code terminal" tabIndex={0} onScroll={(event) => scrolled(event.currentTarget)}>{visible(withoutEscapes(log.text))}</pre>
      {log.cut && <p class="note">This is the end of the log. <code>aspen ci logs</code> prints all of it.</p>}
    </>
  );
}

function Steps({ repo, run, chosen }: { repo: string; run: Run; chosen: string }) {
  const first = (state: string) => run.steps.find((one) => one.state === state);
  const step = run.steps.find(({ name }) => name === chosen) ?? first('failed') ?? first('running') ?? run.steps.at(-1);
  if (!step) return null;
  return (
    <div class="columns narrow-first">
      <nav class="card choices" aria-label="Steps">
        {run.steps.map((one) => (
          <a href={hrefWith({ step: one.name })} aria-current={one === step ? 'true' : undefined}>
            <Name text={one.name} />
            <span class="faint">{elapsed(one.started_ms, one.finished_ms)}</span>
            <Badge state={one.state} />
          </a>
        ))}
      </nav>
      <Card title={`Log of ${step.name}`} tools={step.attempt > 1 && <span class="faint">Attempt {step.attempt}</span>}>
        {step.error && <div class="notice bad"><span class="message">{visible(step.error)}</span></div>}
        {step.attempt > 0 ? <StepLog key={`${run.run} ${step.attempt} ${step.name}`} repo={repo} run={run.run} step={step} />
        : <Empty title="This step has not started" hint={step.needs.length > 0 ? `It needs ${step.needs.join(', ')}.` : undefined} />}
        <Table
          rows={step.artifacts}
          columns={[
            ['Artifact', ({ path, digest }) => <Name text={path} to={href('/blob', { digest })} />],
            ['Size', ({ size }) => bytes(size), 'number'],
          ]}
        />
      </Card>
    </div>
  );
}

export function Pipeline({ search: { repo, run: number, step } }: { search: Search }) {
  const target = { repo, run: Number(number) };
  const query = useQuery('ci/get', target, 1000);
  const actions = query.data && query.data.state !== 'passed' && (isActive(query.data)
    ? <Action label="Cancel run" danger question={`Cancel run ${number}?`} effect="Its running steps are stopped." run={() => post('ci/cancel', target).then(() => `Cancelled run ${number}`)} />
    : <Action label="Retry" question={`Retry run ${number}?`} effect="The steps that did not pass run again." run={() => post('ci/retry', target).then(() => `Retried run ${number}`)} />);
  return (
    <RepoView repo={repo} tab="Pipelines" title={`Run ${number}`} state={query.data && <Badge state={query.data.state} />} actions={actions}>
      <Loaded query={query}>
        {(run) => (
          <>
            {run.error && <div class="notice bad"><span class="message">{visible(run.error)}</span></div>}
            <Facts
              facts={{
                Commit: <Id id={run.commit} to={href('/commit', { repo, rev: run.commit })} />,
                Subject: <Name text={run.subject} />,
                Ref: <Name text={refName(run)} to={run.patch ? href('/patch', { repo, id: run.patch }) : undefined} />,
                Started: <Time ms={run.created_ms} />,
                Duration: elapsed(run.created_ms, run.finished_ms),
              }}
            />
            <Steps repo={repo} run={run} chosen={step} />
          </>
        )}
      </Loaded>
    </RepoView>
  );
}
