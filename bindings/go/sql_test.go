package aspen

import (
	"io"
	"math"
	"strings"
	"testing"
)

func TestSQLTakesParametersAndStreamsTypedRows(t *testing.T) {
	ctx, node := background(t), embedded(t)
	must(node.KV().Put(ctx, []byte("a"), []byte(`{"n": 1}`)))
	rows := must(node.SQL(ctx, "select key, value ->> 'n' as n from kv where key = ?", "a"))
	wantEqual(t, must(rows.Next(ctx)), []any{"a", int64(1)})
	_, err := rows.Next(ctx)
	wantEqual(t, []any{err, rows.Columns, rows.Summary.RowsRead}, []any{io.EOF, []string{"key", "n"}, uint64(1)})

	values := []any{nil, 2.0, int64(1) << 62, "é", []byte{0, 255}, math.Inf(1)}
	rows = must(node.SQL(ctx, "select ?, ?, ?, ?, ?, ? from kv", values...))
	defer rows.Close()
	wantEqual(t, must(rows.Next(ctx)), values)

	_, err = node.SQL(ctx, "select from")
	if message := wantCode(t, err, ErrInvalidArgument).Error(); !strings.Contains(message, "line 1, column 8") {
		t.Errorf("%q lacks the position", message)
	}

	endless := "with recursive n(i) as (select 1 union all select i + 1 from n) select i from n"
	many := must(node.SQLWith(ctx, SQLOptions{RowsMax: 30000}, endless))
	defer many.Close()
	for err = nil; err == nil; {
		_, err = many.Next(ctx)
	}
	wantCode(t, err, ErrLimitExceeded)
}
