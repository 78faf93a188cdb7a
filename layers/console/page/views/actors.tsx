// Actors, and supervision trees.
import { Action } from '../action';
import { post } from '../api';
import { bytes, plural, short, visible } from '../format';
import { Badge, Card, Empty, Facts, Filter, Id, Line, List, Loaded, Name, Pager, Preview, Time, View, Whole } from '../parts';
import { useQuery } from '../query';
import type { Group, GroupMember } from '../replies';
import { href, hrefWith, type Search } from '../router';
import { HostFilter, Hosts, Phase } from './daemons';

const TREES_SHOWN = 10;

function LetterActions({ name }: { name: string }) {
  const run = (route: string, done: string) => () => post(route, { name }).then(() => `${done} ${name}`);
  return (
    <>
      <Action label="Retry" question={`Retry ${name}?`} effect="The call runs again. If it fails, the letter stays." run={run('actors/retry', 'Retried')} />
      <Action label="Discard" danger question={`Discard ${name}?`} effect="This cannot be undone." run={run('actors/discard', 'Discarded')} />
    </>
  );
}

export function ActorDeadLetters({ search: { after } }: { search: Search }) {
  return (
    <View title="Dead letters" above={[['Actors', href('/actors')]]}>
      <Card>
        <List
          query={useQuery('actors/dead', { after })}
          id={({ name }) => name}
          empty={<Empty title="No dead letters" hint="A told call or a timer ends here when it fails." />}
          columns={[
            ['Actor', ({ kind, id }) => <Name text={`${kind}/${id}`} to={href('/actor', { kind, id })} />],
            ['Method', ({ method }) => <Name text={method} />],
            ['Arguments', (letter) => <Preview value={letter.arguments} />, 'half extra'],
            ['Reason', ({ reason }) => <Line text={reason} />, 'half'],
            ['Failed', (letter) => <Time ms={letter.failed_at_ms} />, 'number extra'],
            ['', ({ name }) => <LetterActions name={name} />, 'tools'],
          ]}
        />
      </Card>
    </View>
  );
}

export function Actors({ search: { prefix, after, host } }: { search: Search }) {
  const hasLetters = Boolean(useQuery('actors/dead', { limit: 1 }).data?.items.length);
  return (
    <View title="Actors">
      {hasLetters && <div class="notice bad"><span class="message">Told calls or timers have failed. <Name text="Dead letters" to={href('/actors/dead')} /></span></div>}
      <Hosts hosts={useQuery('hosts/list').data?.items} chosen={host} />
      <Card title={host ? `On ${short(host)}` : 'On all hosts'} tools={<HostFilter host={host} />}>
        <List
          query={useQuery('actors/list', { prefix, after, host })}
          id={({ name }) => name}
          empty={<Empty title="No actors" hint="The first call of an actor creates it." command="aspen actor call --help" />}
          columns={[
            ['Actor', ({ name, kind, id }) => <Name text={name} to={href('/actor', { kind, id })} />],
            ['Host', (actor) => <Id id={actor.host} to={hrefWith({ host: actor.host, after: '' })} />],
            ['Timers', ({ timers }) => <Line text={timers.join(', ')} />, 'fill extra'],
            ['Version', ({ version }) => version, 'number extra'],
            ['State', ({ state_bytes }) => bytes(state_bytes), 'number'],
          ]}
        />
      </Card>
    </View>
  );
}

export function Actor({ search: { kind, id } }: { search: Search }) {
  return (
    <View title={`${kind}/${id}`} above={[['Actors', href('/actors')], [kind, href('/actors', { prefix: kind + '/' })]]}>
      <Loaded query={useQuery('actors/get', { kind, id })}>
        {(actor) => (
          <>
            <Facts facts={{ Host: <Id id={actor.host} />, Version: actor.version, Size: bytes(actor.state_bytes), Timers: <Name text={actor.timers.join(', ')} /> }} />
            <Card title="State"><Whole value={actor.state} /></Card>
          </>
        )}
      </Loaded>
    </View>
  );
}

// Members come in order, and those of a nested supervisor have its name as their prefix.
function Branches({ members }: { members: GroupMember[] }) {
  const nested = members.filter(({ phase }) => phase === 'supervisor');
  const isUnder = (member: GroupMember, parent: GroupMember): boolean => member.name.startsWith(parent.name + '/');
  return (
    <ul>
      {members
        .filter((member) => !nested.some((parent) => isUnder(member, parent)))
        .map((member) => (
          <li>
            <div class="row">
              <Name text={member.name} to={nested.includes(member) ? undefined : href('/daemon', { name: member.name })} />
              <Phase phase={member.phase} />
              {member.host && <Id id={member.host} />}
              {member.exits > 0 && <span class="faint">{`${plural(member.exits, 'exit')}, last: ${visible(member.last_exit)}`}</span>}
            </div>
            {nested.includes(member) && <Branches members={members.filter((other) => isUnder(other, member))} />}
          </li>
        ))}
    </ul>
  );
}

function Tree({ group: { name, kind, failure } }: { group: Group }) {
  const resume = () => post('groups/resume', { name }).then(() => `Resumed ${name}`);
  const tools = (
    <>
      <Badge state={kind === 'supervisor' ? kind : `${kind} group`} />
      {failure && <Action label="Resume" question={`Resume ${name}?`} effect="It starts its children again." run={resume} />}
    </>
  );
  return (
    <Card title={name} tools={tools}>
      {failure && <div class="notice bad"><span class="message">{visible(failure)}</span></div>}
      <Loaded query={useQuery('groups/members', { name })}>{({ items }) => <div class="tree"><Branches members={items} /></div>}</Loaded>
    </Card>
  );
}

export function Supervisors({ search: { prefix, after } }: { search: Search }) {
  return (
    <View title="Supervisors" actions={<Filter />}>
      <Loaded query={useQuery('groups/list', { prefix, after, limit: TREES_SHOWN })}>
        {({ items, next }) => (
          <>
            {items.map((group) => <Tree key={group.name} group={group} />)}
            {items.length === 0 && <Card><Empty title="No supervisors or groups" hint="A supervisor restarts daemons that crash. A group runs several copies of one." /></Card>}
            <Pager next={next} />
          </>
        )}
      </Loaded>
    </View>
  );
}
