// Issues, and patches with their reviews.
import { useState } from 'preact/hooks';
import { confirm, session } from '../action';
import { post } from '../api';
import { Diff } from '../diff';
import { short, visible } from '../format';
import { Markdown } from '../markdown';
import { Badge, Card, type Column, Count, Dash, Empty, Facts, Form, Id, Loaded, Name, Pager, Table, Tabs, Time } from '../parts';
import { ONCE, type Query, useQuery } from '../query';
import type { Patch as PatchInfo, Thread, Topic, TopicEvent } from '../replies';
import { href, hrefWith, type Search } from '../router';
import { RepoView, Statuses } from './forge';

const VERBS = new Map(Object.entries({
  open: 'opened this', comment: 'commented', edit: 'edited this', close: 'closed this', reopen: 'reopened this',
  revise: 'pushed a new revision', review: 'reviewed', merge: 'merged this',
}));
const VERDICTS = new Map(Object.entries({ comment: 'Comment', reject: 'Request changes', approve: 'Approve' }));

type TopicsProps<Row> = { search: Search; kind: string; states: string[]; query: Query<{ next: string | null }>; rows?: Row[]; more?: Column<Row>[] };

function Topics<Row extends Topic>({ search: { repo, state }, kind, states, query, rows = [], more = [] }: TopicsProps<Row>) {
  const tabs = [...states, 'All'].map((one): [string, string] => [one, hrefWith({ state: one.toLowerCase(), after: '' })]);
  return (
    <Card tools={<Tabs small tabs={tabs} current={state || 'open'} />}>
      <Loaded query={query}>
        {({ next }) => (
          <>
            <Table
              rows={rows}
              empty={<Empty title="Nothing here" hint="Open one from a clone of the repository." command={`aspen ${kind} open TITLE`} />}
              columns={[
                ['Title', ({ id, title }) => <Name text={title} to={href(`/${kind}`, { repo, id })} />, 'most'],
                ['State', (row) => <Badge state={row.state} />],
                ...more,
                ['Author', ({ author }) => <Name text={author} />, 'extra'],
                ['Comments', ({ comments }) => <Count value={comments} />, 'number extra'],
                ['Opened', ({ time }) => <Time ms={time * 1000} />, 'number extra'],
              ]}
            />
            <Pager next={next} />
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function Issues({ search }: { search: Search }) {
  const query = useQuery('forge/issues', { repo: search.repo, state: search.state || 'open', after: search.after }, 5000);
  return (
    <RepoView repo={search.repo} tab="Issues">
      <Topics search={search} kind="issue" states={['Open', 'Closed']} query={query} rows={query.data?.issues} />
    </RepoView>
  );
}

const Reviewed = ({ patch }: { patch: PatchInfo }) => <Badge state={patch.reviewed ? 'approved' : 'not approved'} />;

export function Patches({ search }: { search: Search }) {
  const query = useQuery('forge/patches', { repo: search.repo, state: search.state || 'open', after: search.after }, 5000);
  const more: Column<PatchInfo>[] = [
    ['Review', (patch) => <Reviewed patch={patch} />, 'extra'],
    ['Checks', ({ status }) => (status ? <Badge state={status} /> : <Dash />), 'extra'],
  ];
  return (
    <RepoView repo={search.repo} tab="Patches">
      <Topics search={search} kind="patch" states={['Open', 'Merged', 'Closed']} query={query} rows={query.data?.patches} more={more} />
    </RepoView>
  );
}

// Anyone can choose a name, so the key is shown beside it.
function Post({ event }: { event: TopicEvent }) {
  return (
    <article class="card post">
      <header>
        <div class="row">
          <b><Name text={event.author} /></b>
          {event.maintainer && <Badge state="maintainer" />}
          <span>{VERBS.get(event.op) ?? visible(event.op)}</span>
          {event.commit && <Id id={event.commit} />}
          {event.verdict && event.verdict !== 'comment' && <Badge state={event.verdict === 'approve' ? 'approved' : 'changes requested'} tone={event.verdict === 'approve' ? 'good' : 'bad'} />}
        </div>
        <span class="faint"><code title={event.key}>{event.key.slice(0, 15)}</code> · <Time ms={event.time * 1000} /></span>
      </header>
      {event.body && <Markdown text={event.body} />}
    </article>
  );
}

function Conversation({ thread }: { thread: Thread }) {
  return (
    <>
      {thread.events.map((event) => <Post key={event.id} event={event.op === 'open' ? { ...event, body: thread.body } : event} />)}
      <Pager next={thread.next} />
    </>
  );
}

// With a commit it is a review of that commit.
function Reply({ repo, id, commit }: { repo: string; id: string; commit?: string }) {
  const { can_sign, read_only } = session.use();
  const [sent, setSent] = useState(0);
  if (read_only) return null;
  if (!can_sign) return <p class="faint">To comment or review here, start the console with a signing key: <code>aspen ui --key FILE</code></p>;
  const submit = ({ body, verdict = 'comment' }: Record<string, string>): void =>
    confirm({
      label: VERDICTS.get(verdict)!,
      question: verdict === 'comment' ? 'Post this comment?' : `${verdict === 'approve' ? 'Approve' : 'Request changes to'} the commit ${short(commit!)}?`,
      effect: "It is signed with the console's key, and stays in the repository's history.",
      run: async () => {
        if (verdict === 'comment') await post('forge/comment', { repo, kind: commit ? 'patch' : 'issue', id, body });
        else await post('forge/review', { repo, id, commit, verdict, body });
        setSent(sent + 1);
        return verdict === 'comment' ? 'Posted the comment' : 'Posted the review';
      },
    });
  return (
    <Card title={commit ? 'Your review' : 'Your comment'}>
      <Form key={sent} submit={submit}>
        <textarea name="body" rows={4} aria-label="Comment" placeholder="Markdown" required={!commit} />
        <div class="row end">
          {[...VERDICTS].slice(0, commit ? 3 : 1).map(([verdict, label]) => (
            <button name="verdict" value={verdict} class={verdict === 'approve' || !commit ? 'primary' : ''}>{label}</button>
          ))}
        </div>
      </Form>
    </Card>
  );
}

export function Issue({ search: { repo, id, after } }: { search: Search }) {
  const query = useQuery('forge/issue', { repo, id, after }, 5000);
  return (
    <RepoView repo={repo} tab="Issues" title={query.data?.title ?? 'Issue'} state={query.data && <Badge state={query.data.state} />}>
      <Loaded query={query}>{(issue) => <><Conversation thread={issue} /><Reply repo={repo} id={issue.id} /></>}</Loaded>
    </RepoView>
  );
}

// The diff and the review stay with the commit that was first shown, so nobody approves a revision unseen.
function Revision({ repo, patch, page }: { repo: string; patch: PatchInfo; page: string }) {
  const [commit, setCommit] = useState(patch.commit);
  const query = useQuery('forge/patch_diff', { repo, id: patch.id, commit, after: page }, ONCE);
  return (
    <>
      {commit !== patch.commit && (
        <div class="notice warn" role="alert">
          <span>The patch has a newer revision than the one below.</span>
          <button onClick={() => setCommit(patch.commit)}>Show it</button>
        </div>
      )}
      <Loaded query={query}>
        {({ diff, next }) => (
          <>
            <Diff text={diff} />
            <Pager next={next} name="page" />
            {patch.state === 'open' && <Reply repo={repo} id={patch.id} commit={commit} />}
          </>
        )}
      </Loaded>
    </>
  );
}

export function Patch({ search: { repo, id, after, page } }: { search: Search }) {
  const query = useQuery('forge/patch', { repo, id, after }, 5000);
  return (
    <RepoView repo={repo} tab="Patches" title={query.data?.title ?? 'Patch'} state={query.data && <Badge state={query.data.state} />}>
      <Loaded query={query}>
        {(patch) => (
          <>
            <Facts
              facts={{
                Author: <Name text={patch.author} />,
                Commit: <Id id={patch.commit} to={href('/commit', { repo, rev: patch.commit })} />,
                Into: <Name text={patch.target.replace('refs/heads/', '')} />,
                Review: <Reviewed patch={patch} />,
                Checks: <Statuses statuses={patch.statuses} />,
              }}
            />
            <Conversation thread={patch} />
            <Revision key={patch.id} repo={repo} patch={patch} page={page} />
          </>
        )}
      </Loaded>
    </RepoView>
  );
}
