// Repositories: their files and commits.
import type { ComponentChildren as Children } from 'preact';
import { useMemo } from 'preact/hooks';
import { Diff } from '../diff';
import { bytes, short, visible } from '../format';
import { Markdown } from '../markdown';
import { Badge, Card, Code, Dash, Empty, Facts, Id, Line, Loaded, Name, Pager, Table, Tabs, Time, View } from '../parts';
import { ONCE, useQuery } from '../query';
import type { CommitStatus } from '../replies';
import { href, hrefWith, navigate, type Search } from '../router';

const FILE_PAGE_BYTES = 256 << 10;
const TABS = { Files: '/repo', Commits: '/commits', Issues: '/issues', Patches: '/patches', Pipelines: '/pipelines' };

type RepoProps = { repo: string; tab: keyof typeof TABS; title?: string; state?: Children; actions?: Children; children: Children };

// With a title it shows one thing of the tab.
export function RepoView({ repo, tab, title, children, ...head }: RepoProps) {
  const above: [string, string][] = [['Repositories', href('/repos')]];
  if (title) above.push([repo, href('/repo', { repo })], [tab, href(TABS[tab], { repo })]);
  return (
    <View title={title ?? repo} above={above} {...head}>
      {!title && <Tabs tabs={Object.entries(TABS).map(([label, path]) => [label, href(path, { repo })])} current={tab} />}
      {children}
    </View>
  );
}

export function Statuses({ statuses }: { statuses: CommitStatus[] }) {
  if (statuses.length === 0) return <Dash />;
  return <div class="checks">{statuses.map((one) => <div><Badge state={one.state} /><Line text={one.context} /></div>)}</div>;
}

export function Repos({ search: { after } }: { search: Search }) {
  return (
    <View title="Repositories">
      <Card>
        <Loaded query={useQuery('forge/repos', { after }, 5000)}>
          {({ repos, next }) => (
            <>
              <Table
                rows={repos}
                empty={<Empty title="No repositories" hint="Create one, and push to aspen://NAME with git." command="aspen repo create NAME" />}
                columns={[
                  ['Repository', ({ name }) => <Name text={name} to={href('/repo', { repo: name })} />],
                  ['Description', (repo) => <Line text={repo.description} />, 'fill'],
                  ['Default branch', (repo) => <Name text={repo.default_branch} />, 'extra'],
                  ['Updated', (repo) => <Time ms={repo.updated * 1000} />, 'number'],
                ]}
              />
              <Pager next={next} />
            </>
          )}
        </Loaded>
      </Card>
    </View>
  );
}

function Branches({ repo, rev }: { repo: string; rev: string }) {
  const refs = useQuery('forge/refs', { repo, prefix: 'refs/heads/' }, ONCE).data?.refs ?? [];
  const main = useQuery('forge/repo', { repo }, ONCE).data?.default_branch ?? '';
  const names = new Set([rev || main, ...refs.map(({ name }) => name.replace('refs/heads/', ''))]);
  return (
    <select aria-label="Branch" value={rev || main} onChange={(event) => navigate(hrefWith({ rev: event.currentTarget.value, after: '' }))}>
      {[...names].map((name) => <option value={name}>{/^[0-9a-f]{40}$/.test(name) ? short(name) : visible(name)}</option>)}
    </select>
  );
}

function Source({ text, numbered }: { text: string; numbered: boolean }) {
  return useMemo(() => {
    const lines = visible(text).replace(/\n$/, '').split('\n');
    if (!numbered || lines.length > 10_000) return <Code text={text} />;
    return <div class="scroll"><table class="source"><tbody>{lines.map((line, i) => <tr><td>{i + 1}</td><td>{line}</td></tr>)}</tbody></table></div>;
  }, [text]);
}

function File({ repo, rev, path, offset = '' }: Record<'repo' | 'rev' | 'path', string> & { offset?: string }) {
  const query = useQuery('forge/file', { repo, rev, path, offset: Number(offset), length: FILE_PAGE_BYTES }, ONCE);
  return (
    <Card title={path.split('/').at(-1)} tools={query.data && <span class="faint">{bytes(query.data.size)}</span>}>
      <Loaded query={query}>
        {({ text, next }) =>
          text === undefined ? <Empty title="A binary file" /> : (
            <>
              {/\.md$/i.test(path) ? <Markdown text={text} /> : <Source text={text} numbered={!offset} />}
              <Pager next={next} name="offset" />
            </>
          )
        }
      </Loaded>
    </Card>
  );
}

function Folder({ repo, rev, path, after }: Record<'repo' | 'rev' | 'path' | 'after', string>) {
  const query = useQuery('forge/tree', { repo, rev, path, after }, 10_000);
  const inside = (name: string): string => (path ? `${path}/${name}` : name);
  if (query.error?.code === 'NOT_FOUND' && !rev && !path)
    return <Card><Empty title="Nothing to show" hint={query.error.message} command={`git push aspen://${repo} main`} /></Card>;
  return (
    <Loaded query={query}>
      {({ entries, next }) => {
        const readme = entries.find(({ name, type }) => type === 'blob' && /^readme(\.md)?$/i.test(name));
        const link = (name: string, type: string) =>
          type === 'commit' ? undefined : href('/repo', { repo, rev, [type === 'tree' ? 'path' : 'file']: inside(name) });
        return (
          <>
            <Card>
              <Table
                rows={entries.toSorted((one, other) => Number(other.type === 'tree') - Number(one.type === 'tree'))}
                columns={[
                  ['Name', ({ name, type }) => <span class={type === 'blob' ? 'file' : 'folder'}><Name text={name} to={link(name, type)} /></span>],
                  ['Size', ({ size }) => size !== null && bytes(size), 'number'],
                ]}
              />
              <Pager next={next} />
            </Card>
            {readme && <File repo={repo} rev={rev} path={inside(readme.name)} />}
          </>
        );
      }}
    </Loaded>
  );
}

export function Files({ search: { repo, rev, path, file, after, offset } }: { search: Search }) {
  const names = (file || path).split('/').filter(Boolean);
  return (
    <RepoView repo={repo} tab="Files" actions={<Branches repo={repo} rev={rev} />}>
      {names.length > 0 && (
        <div class="row spread">
          <nav class="crumbs" aria-label="Path">
            {[repo, ...names.slice(0, -1)].map((name, i) => <a href={href('/repo', { repo, rev, path: names.slice(0, i).join('/') })}>{visible(name)}</a>)}
            <b>{visible(names.at(-1)!)}</b>
          </nav>
          <a class="button" href={href('/commits', { repo, rev, path: file || path })}>History</a>
        </div>
      )}
      {file ? <File repo={repo} rev={rev} path={file} offset={offset} /> : <Folder repo={repo} rev={rev} path={path} after={after} />}
    </RepoView>
  );
}

export function Commits({ search: { repo, rev, path, after } }: { search: Search }) {
  return (
    <RepoView repo={repo} tab="Commits" actions={<Branches repo={repo} rev={rev} />}>
      <Card title={path && `History of ${path}`}>
        <Loaded query={useQuery('forge/log', { repo, rev, path, after, limit: 50 }, 5000)}>
          {({ commits, next }) => (
            <>
              <Table
                rows={commits}
                empty={<Empty title="No commits" />}
                columns={[
                  ['Commit', ({ id }) => <Id id={id} to={href('/commit', { repo, rev: id })} />],
                  ['Subject', ({ subject }) => <Line text={subject} />, 'fill'],
                  ['Checks', ({ status }) => (status ? <Badge state={status} /> : <Dash />), 'extra'],
                  ['Author', ({ author }) => <Name text={author} />, 'extra'],
                  ['When', ({ time }) => <Time ms={time * 1000} />, 'number'],
                ]}
              />
              <Pager next={next} />
            </>
          )}
        </Loaded>
      </Card>
    </RepoView>
  );
}

export function Commit({ search: { repo, rev, after } }: { search: Search }) {
  const query = useQuery('forge/commit', { repo, rev, after }, ONCE);
  return (
    <RepoView repo={repo} tab="Commits" title={query.data?.subject || short(rev)} actions={<a class="button" href={href('/repo', { repo, rev })}>Browse files</a>}>
      <Loaded query={query}>
        {(commit) => (
          <>
            <Facts
              facts={{
                Commit: <Id id={commit.id} />,
                Author: <Name text={commit.author} />,
                When: <Time ms={commit.time * 1000} />,
                Parents: commit.parents.length > 0 ? <div class="row">{commit.parents.map((id) => <Id id={id} to={href('/commit', { repo, rev: id })} />)}</div> : null,
                Checks: <Statuses statuses={commit.statuses} />,
              }}
            />
            {commit.message.trim() !== commit.subject && <Card title="Message"><Code text={commit.message.trim()} /></Card>}
            <Diff text={commit.diff} />
            <Pager next={commit.next} />
          </>
        )}
      </Loaded>
    </RepoView>
  );
}
