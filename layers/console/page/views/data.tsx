// Keys, event logs and blobs.
import { bytes, clock, count, hex, short } from '../format';
import { Card, Count, Empty, Facts, Filter, Id, Line, List, Loaded, Name, Preview, Table, View, Whole } from '../parts';
import { ONCE, useQuery } from '../query';
import type { Entry } from '../replies';
import { href, type Search } from '../router';

const RECORDS_SHOWN = 50;
const BLOB_PREVIEW_BYTES = 16 << 10;

// Links to the folders that hold a key.
function folders(key: string): [string, string][] {
  const names = key.split('/').slice(0, -1);
  return [['Keys', href('/keys')], ...names.map((name, i): [string, string] => [name, href('/keys', { prefix: names.slice(0, i + 1).join('/') + '/' })])];
}

export function Keys({ search: { prefix, prefix_base64, after } }: { search: Search }) {
  const folder = prefix.slice(0, prefix.lastIndexOf('/') + 1);
  const name = ({ key, key_base64, folder: isFolder }: Entry) => (
    <span class={isFolder ? 'folder' : 'file'}>
      <Name
        text={key === undefined ? `0x${hex(key_base64!).replaceAll(' ', '')}` : key.slice(folder.length) || key}
        to={isFolder ? href('/keys', { prefix: key, prefix_base64: key_base64 }) : href('/key', { key, key_base64 })}
      />
    </span>
  );
  return (
    <View title={folder || 'Keys'} above={folder ? folders(folder.slice(0, -1)) : []} actions={<Filter label="Key starts with…" />}>
      <Card>
        <List
          query={useQuery('keys/list', { prefix, prefix_base64, after, folders: true })}
          empty={<Empty title="No keys" command="aspen kv put greeting hello" />}
          columns={[
            ['Key', name],
            ['Value', (entry) => !entry.folder && <Preview value={entry.value} />, 'fill'],
            ['Size', (entry) => !entry.folder && bytes(entry.value.size), 'number extra'],
            ['Revision', (entry) => !entry.folder && count(entry.mod_revision), 'number extra'],
          ]}
        />
      </Card>
    </View>
  );
}

export function Key({ search: { key, key_base64 } }: { search: Search }) {
  return (
    <View title={key || 'A binary key'} above={folders(key)}>
      <Loaded query={useQuery('keys/get', { key, key_base64 })}>
        {(entry) => (
          <>
            <Facts
              facts={{
                Size: bytes(entry.value.size),
                Version: count(entry.version),
                'Created at revision': count(entry.create_revision),
                'Changed at revision': count(entry.mod_revision),
                Lease: entry.lease,
              }}
            />
            <Card title="Value"><Whole value={entry.value} /></Card>
          </>
        )}
      </Loaded>
    </View>
  );
}

export function Logs({ search: { prefix, after } }: { search: Search }) {
  return (
    <View title="Logs" actions={<Filter />}>
      <Card>
        <List
          query={useQuery('logs/list', { prefix, after })}
          empty={<Empty title="No event logs" hint="The first record creates a log." command="aspen log append orders hello" />}
          columns={[
            ['Log', ({ name }) => <Name text={name} to={href('/log', { name })} />],
            ['Leader', (log) => <Id id={log.leader} />, 'extra'],
            ['Records', (log) => <Count value={log.end - log.first} />, 'number'],
            ['Size', (log) => bytes(log.bytes), 'number'],
            ['Replicas', (log) => log.replicas, 'number extra'],
          ]}
        />
      </Card>
    </View>
  );
}

export function Log({ search: { name, id, from } }: { search: Search }) {
  return (
    <View title={name} above={[['Logs', href('/logs')]]}>
      <Loaded query={useQuery('logs/read', { name, id, from: from ? Number(from) : null, limit: RECORDS_SHOWN }, 1000)}>
        {({ items, log, cursors }) => {
          const first = items[0]?.offset ?? log.first;
          const tools = (
            <>
              {from ? <a class="button" href={href('/log', { name })}>Follow the end</a> : <span class="badge good">live</span>}
              {first > log.first && <a class="button" href={href('/log', { name, id: log.id, from: Math.max(first - RECORDS_SHOWN, 0) })}>Older</a>}
            </>
          );
          return (
            <>
              <Facts
                facts={{
                  Records: count(log.end - log.first),
                  Size: bytes(log.bytes),
                  Replicas: log.replicas,
                  Leader: <Id id={log.leader} />,
                  Cursors: <Name text={cursors.map((one) => `${one.name}: ${count(Math.max(log.end - one.offset, 0))} behind`).join(', ')} />,
                }}
              />
              <Card title="Records" tools={tools}>
                <Table
                  rows={items.toReversed()}
                  id={({ offset }) => offset}
                  empty={<Empty title="The log is empty" />}
                  columns={[
                    ['Offset', ({ offset }) => count(offset), 'number'],
                    ['Time', ({ time_ms }) => <time title={new Date(time_ms).toLocaleString()}>{clock(time_ms)}</time>, 'extra'],
                    ['Record', ({ value }) => <Preview value={value} />, 'fill'],
                  ]}
                />
              </Card>
            </>
          );
        }}
      </Loaded>
    </View>
  );
}

export function Blobs({ search: { after } }: { search: Search }) {
  return (
    <View title="Blobs">
      <Card>
        <List
          query={useQuery('blobs/list', { after }, 5000)}
          empty={<Empty title="No blobs" hint="A blob is a file of any size, found by its digest." command="aspen blob put FILE" />}
          columns={[
            ['Digest', ({ digest }) => <Id id={digest} to={href('/blob', { digest })} />],
            ['Pins', ({ pins }) => <Line text={pins.join(', ')} />, 'fill'],
            ['Copies', ({ holders }) => holders.length, 'number extra'],
            ['Size', ({ size }) => bytes(size), 'number'],
          ]}
        />
      </Card>
    </View>
  );
}

export function Blob({ search: { digest } }: { search: Search }) {
  return (
    <View title={`Blob ${short(digest)}`} above={[['Blobs', href('/blobs')]]}>
      <Loaded query={useQuery('blobs/read', { digest, length: BLOB_PREVIEW_BYTES }, ONCE)}>
        {(blob) => (
          <>
            <Facts facts={{ Size: bytes(blob.size), Pins: <Name text={blob.pins.join(', ')} />, Copies: <div class="row">{blob.holders.map((id) => <Id id={id} />)}</div> }} />
            <Card title="Contents"><Whole value={blob.value} /></Card>
            <p class="faint">To save it: <code>aspen blob get {blob.digest}</code></p>
          </>
        )}
      </Loaded>
    </View>
  );
}
