// Services with a form for a call, and channels with a live tail.
import { useEffect, useState } from 'preact/hooks';
import { Action, confirm, session } from '../action';
import { type ApiError, events, post } from '../api';
import { clock, compact, count, duration, plural, visible } from '../format';
import { metrics } from '../metrics';
import { Badge, Card, Count, Empty, Failure, Form, Id, Loaded, Name, Preview, Table, View, Whole } from '../parts';
import { PASSING, useQuery } from '../query';
import type { Message, Value } from '../replies';
import { href, navigate, type Search } from '../router';

const TAIL_ROWS = 200;
const TAIL_RETRY_MS = 2000;
const TAIL_PERIOD_MS = 200;

function CallForm({ target }: { target: string }) {
  const [reply, setReply] = useState<{ value?: Value; error?: ApiError; ms: number }>();
  const call = ({ target, encoding, request }: Record<string, string>): void =>
    confirm({
      label: 'Call',
      question: `Call ${target}?`,
      effect: 'The method runs with the rights of this console, and may change things.',
      run: async () => {
        const began = performance.now();
        const outcome = await post<Value>('services/call', { target, [encoding]: request }).then((value) => ({ value }), (error) => ({ error }));
        setReply({ ...outcome, ms: performance.now() - began });
        return '';
      },
    });
  if (session.use().read_only) return null;
  return (
    <div class="columns">
      <Card title="Call a method">
        <Form submit={call}>
          <label>Method<input key={target} name="target" class="mono" defaultValue={target} placeholder="service.method" required /></label>
          <label>Request<textarea name="request" class="mono" rows={5} defaultValue="{}" spellcheck={false} /></label>
          <div class="row spread">
            <select name="encoding" aria-label="Encoding"><option value="json_text">JSON</option><option value="text">Raw text</option></select>
            <button class="primary">Call</button>
          </div>
        </Form>
      </Card>
      <Card title="Reply" tools={reply && <span class="faint">{duration(reply.ms)}</span>}>
        {reply?.value ? <Whole value={reply.value} /> : reply?.error ? <Failure error={reply.error} /> : <Empty title="No call yet" hint="Choose a method above." />}
      </Card>
    </div>
  );
}

export function Services({ search }: { search: Search }) {
  const { latest } = metrics.use();
  const [served, failed] = [latest?.rates('rpc_served_total'), latest?.rates('rpc_failed_total')];
  return (
    <View title="Services">
      <Card>
        <Loaded query={useQuery('services/list')}>
          {({ items }) => (
            <Table
              rows={items}
              empty={<Empty title="No services" hint="A service appears while a program provides it." />}
              columns={[
                ['Service', ({ name }) => <Name text={name} />],
                [
                  'Methods',
                  ({ name, methods }) => <div class="chips">{methods.map((one) => <a href={href('/services', { target: `${name}.${one}` })} aria-current={search.target === `${name}.${one}` ? 'true' : undefined}>{visible(one)}</a>)}</div>,
                ],
                ['Providers', ({ providers }) => providers.length, 'number'],
                ['Calls/s', ({ name }) => compact(served?.get(name) ?? 0), 'number extra'],
                ['Failures/s', ({ name }) => compact(failed?.get(name) ?? 0), 'number extra'],
              ]}
            />
          )}
        </Loaded>
      </Card>
      <CallForm target={search.target} />
    </View>
  );
}

type Tailed = { rows: (Message & { number: number; ms: number })[]; received: number; missed: number; live?: boolean; error?: ApiError };

// Messages are gathered, and drawn a few times a second however fast they come.
function useTail(pattern: string, paused: boolean): Tailed {
  const [shown, show] = useState<Tailed>({ rows: [], received: 0, missed: 0 });
  useEffect(() => {
    if (paused) return;
    const stop = new AbortController();
    let tail: Tailed = { ...shown, live: false, error: undefined };
    const timer = setInterval(() => show(tail), TAIL_PERIOD_MS);
    const follow = async (): Promise<void> => {
      for await (const batch of events<Message>('channels/subscribe', { pattern, preview: true }, stop.signal)) {
        const rows = batch.map((message, i) => ({ ...message, number: tail.received + i, ms: Date.now() })).reverse();
        const missed = batch.reduce((all, message) => all + message.missed, tail.missed);
        tail = { rows: [...rows, ...tail.rows].slice(0, TAIL_ROWS), received: tail.received + batch.length, missed, live: true };
      }
    };
    let retry = 0;
    const stayConnected = (): Promise<void> =>
      follow().catch((error: ApiError) => {
        tail = { ...tail, live: false, error };
        if (PASSING.includes(error.code) && !stop.signal.aborted) retry = setTimeout(stayConnected, TAIL_RETRY_MS);
      });
    void stayConnected();
    return () => {
      stop.abort();
      clearInterval(timer);
      clearTimeout(retry);
    };
  }, [paused]);
  return shown;
}

function Tail({ pattern }: { pattern: string }) {
  const [paused, setPaused] = useState(false);
  const { rows, received, missed, live, error } = useTail(pattern, paused);
  const tools = (
    <>
      <span class="faint">{plural(received, 'message')}{missed > 0 && `, ${count(missed)} missed`}</span>
      <Badge state={paused ? 'paused' : live ? 'live' : error ? 'stopped' : 'connecting'} />
      <button onClick={() => setPaused(!paused)}>{paused ? 'Resume' : 'Pause'}</button>
    </>
  );
  return (
    <Card title={`Tail of ${pattern}`} tools={tools}>
      {error && <Failure error={error} />}
      <Table
        rows={rows}
        id={(row) => row.number}
        empty={!error && <Empty title="Waiting for messages" hint="The newest appear first." />}
        columns={[
          ['Time', (row) => clock(row.ms), 'extra'],
          ['Channel', (row) => <Name text={row.channel} />],
          ['Message', (row) => <Preview value={row.value} />, 'fill'],
          ['Publisher', (row) => <Id id={row.publisher} />, 'extra'],
        ]}
      />
    </Card>
  );
}

function Publish({ channel }: { channel: string }) {
  const fields = (
    <>
      <label>Channel<input name="channel" class="mono" defaultValue={/[*>]/.test(channel) ? '' : channel} required /></label>
      <label>Message<textarea name="text" class="mono" rows={4} /></label>
    </>
  );
  const run = async (given: object): Promise<string> =>
    `Delivered to ${plural((await post<{ delivered: number }>('channels/publish', given)).delivered, 'subscriber')}`;
  return <Action label="Publish" question="Publish a message?" effect="Every subscriber of the channel gets it." fields={fields} run={run} />;
}

export function Channels({ search: { pattern } }: { search: Search }) {
  const { latest, error } = metrics.use();
  const [sent, received] = [latest?.rates('channels_sent_total'), latest?.rates('channels_received_total')];
  const totals = latest?.values('channels_sent_total');
  const names = [...new Set([...(sent?.keys() ?? []), ...(received?.keys() ?? [])])].sort();
  return (
    <View title="Channels" actions={<Publish channel={pattern} />}>
      <Card>
        <Form submit={(given) => navigate(href('/channels', given))}>
          <div class="row">
            <input key={pattern} name="pattern" class="mono grow" defaultValue={pattern} aria-label="Pattern" placeholder="A channel or a pattern, such as orders/* or >" />
            <button class="primary">Tail</button>
          </div>
        </Form>
      </Card>
      {pattern ? <Tail key={pattern} pattern={pattern} /> : (
        <Card title="Channels that running programs have used">
          <Loaded query={{ data: latest, error }}>
            {() => (
              <Table
                rows={names}
                empty={<Empty title="No traffic" hint="Names are shown only to a ticket with the permission admin." command="aspen pub news/today hello" />}
                columns={[
                  ['Channel', (name) => <Name text={name} to={name.includes(' ') ? undefined : href('/channels', { pattern: name })} />],
                  ['Sent', (name) => <Count value={totals?.get(name) ?? 0} />, 'number'],
                  ['Sent/s', (name) => compact(sent?.get(name) ?? 0), 'number'],
                  ['Received/s', (name) => compact(received?.get(name) ?? 0), 'number extra'],
                ]}
              />
            )}
          </Loaded>
        </Card>
      )}
    </View>
  );
}
