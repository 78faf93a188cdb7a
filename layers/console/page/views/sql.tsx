// A SQL prompt. Statements only read, so the URL of a query runs it.
import { count, hex, plural } from '../format';
import { Card, type Column, Empty, Failure, Form, Line, Loaded, Table, Tabs, View } from '../parts';
import { ONCE, refresh, useQuery } from '../query';
import type { Cell } from '../replies';
import { href, navigate, type Search } from '../router';

const ROWS_SHOWN = 500;
const EXAMPLES = {
  Tables: 'select name, summary, columns from tables',
  'Jobs by state': 'select kind, state, count(*) as jobs\nfrom jobs\ngroup by kind, state\norder by jobs desc',
  'Largest keys': 'select key, length(value) as bytes\nfrom kv\norder by bytes desc\nlimit 20',
};

function shown(cell: Cell) {
  if (cell === null) return <i class="faint">null</i>;
  if (typeof cell !== 'object') return <Line text={String(cell).slice(0, 1024)} />;
  return <Line mono text={cell.integer ?? cell.real ?? hex(cell.blob!.slice(0, 256))} />;
}

export function Sql({ search: { query } }: { search: Search }) {
  const result = useQuery('sql/query', query ? { query, timeout_ms: 30_000 } : null, ONCE);
  const examples = Object.entries(EXAMPLES).map(([label, text]): [string, string] => [label, href('/sql', { query: text })]);
  return (
    <View title="SQL">
      <Card>
        <Form submit={(given) => (given.query === query ? refresh() : navigate(href('/sql', given)))}>
          <textarea
            name="query"
            class="mono"
            rows={6}
            aria-label="Query"
            placeholder="select key, value from kv limit 20"
            ref={(area) => void (area && area.dataset.query !== query && (area.value = area.dataset.query = query))}
            spellcheck={false}
            required
          />
          <div class="row spread">
            <Tabs small tabs={examples} current="" />
            <div class="row"><span class="faint extra">Ctrl+Enter</span><button class="primary">Run</button></div>
          </div>
        </Form>
      </Card>
      <Card>
        {!query ? <Empty title="Ask about keys, jobs, queues, logs and more" hint="Statements are in SQLite's dialect, and only read." />
        : result.error ? <Failure error={result.error} />
        : (
          <Loaded query={result}>
            {({ columns, rows, summary }) => (
              <>
                <Table
                  rows={rows.slice(0, ROWS_SHOWN)}
                  empty={<Empty title="No rows" />}
                  columns={columns.map((name, i): Column<Cell[]> => [name, (row) => shown(row[i]), typeof rows[0]?.[i] === 'number' ? 'number' : 'capped'])}
                />
                <p class="note">
                  {rows.length > ROWS_SHOWN && `The first ${ROWS_SHOWN} of `}
                  {`${plural(rows.length, 'row')}; ${count(summary.rows_read)} read`}
                </p>
              </>
            )}
          </Loaded>
        )}
      </Card>
    </View>
  );
}
