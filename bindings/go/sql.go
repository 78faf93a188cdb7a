//go:build cgo

package aspen

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"io"
	"math"
	"strconv"
	"strings"
)

// SQLOptions are those of Node.SQLWith. The zero value has the layer's defaults.
type SQLOptions struct {
	Revision  uint64 `json:"revision,omitempty"`   // reads the store as it was then
	RowsMax   uint64 `json:"rows_max,omitempty"`   // the most rows that it may read, or give
	MemoryMax uint64 `json:"memory_max,omitempty"` // in bytes
	Federate  string `json:"federate,omitempty"`   // whether servers run it: auto, always or never
	NoCache   bool   `json:"-"`
}

// SQLSummary says what a query did.
type SQLSummary struct {
	Revision      uint64   // of the store, or 0 if the query did not read it
	Rows          uint64   // that it gave
	RowsRead      uint64   `json:"rows_read"`
	Cached        bool     // the result cache answered
	Servers       []string // the nodes that ran it, if it was federated
	Slices        uint64   // the partial aggregates that were merged
	BytesReceived uint64   `json:"bytes_received"` // from those servers
}

// SQLRows streams the rows of a query. A cell is nil, an int64, a float64, a string or a []byte. Close it when done.
type SQLRows struct {
	*Stream[[]any]
	Columns []string
	Summary SQLSummary // valid once Next has returned io.EOF
}

// SQL runs a SELECT on the cluster's tables, and returns once it has its first rows. The context governs the whole query;
// without a deadline it may work for 60 s. Errors: ErrInvalidArgument (with the position), ErrLimitExceeded, ErrCompacted.
func (n *Node) SQL(ctx context.Context, query string, params ...any) (*SQLRows, error) {
	return n.SQLWith(ctx, SQLOptions{}, query, params...)
}

// SQLWith is SQL with options.
func (n *Node) SQLWith(ctx context.Context, options SQLOptions, query string, params ...any) (*SQLRows, error) {
	request, err := json.Marshal(struct {
		SQLOptions
		Query  string `json:"query"`
		Params []any  `json:"params"`
		Cache  bool   `json:"cache"`
	}{options, query, convertAll(params, sqlParameter), !options.NoCache})
	if err != nil {
		return nil, err
	}
	plugins, rows, first := Plugins{node: n, AutoLoad: true}, &SQLRows{}, Body{}
	next, release := func(context.Context) (Body, error) { return Body{}, io.EOF }, func() {}
	if err := plugins.Call(ctx, "sql.quick", Body{request, true}, &first); err != nil {
		return nil, err
	}
	if string(first.Data) == "null" {
		parts, err := plugins.CallStream(ctx, "sql.stream", Body{request, true})
		if err != nil {
			return nil, err
		}
		next, release = parts.Next, func() { parts.Close() }
		first, err = next(ctx)
		if err != nil {
			release()
			return nil, err
		}
	}
	rows.Stream = newStream(func(ctx context.Context) ([][]any, error) {
		part, err := next(ctx)
		if err == io.EOF {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		return rows.take(part) // only the last part can lack rows
	}, release)
	rows.isCall, rows.cutFor = true, n.nodeState
	if rows.unread, err = rows.take(first); err != nil {
		release()
		return nil, err
	}
	return rows, nil
}

func (r *SQLRows) take(body Body) ([][]any, error) {
	part := struct {
		Columns *[]string
		Summary *SQLSummary
		Rows    [][]any
	}{Columns: &r.Columns, Summary: &r.Summary}
	decoder := json.NewDecoder(bytes.NewReader(body.Data))
	decoder.UseNumber()
	err := decoder.Decode(&part)
	for _, row := range part.Rows {
		for i := 0; i < len(row) && err == nil; i++ {
			row[i], err = sqlCell(row[i])
		}
	}
	return part.Rows, err
}

func sqlParameter(value any) any {
	switch value := value.(type) {
	case []byte:
		return map[string][]byte{"blob": append([]byte{}, value...)}
	case float64:
		if math.IsInf(value, 0) {
			return map[string]string{"real": strings.ToLower(strings.TrimPrefix(strconv.FormatFloat(value, 'g', 0, 64), "+"))}
		}
		return json.Number(strconv.FormatFloat(value, 'e', -1, 64)) // 2.0 must not become an integer
	}
	return value
}

func sqlCell(cell any) (any, error) {
	switch cell := cell.(type) {
	case json.Number:
		if strings.ContainsAny(string(cell), ".e") {
			return cell.Float64()
		}
		return cell.Int64()
	case map[string]any:
		if text, ok := cell["blob"].(string); ok {
			return base64.StdEncoding.DecodeString(text)
		} else if text, ok := cell["integer"].(string); ok {
			return strconv.ParseInt(text, 10, 64)
		}
		text, _ := cell["real"].(string)
		return strconv.ParseFloat(text, 64)
	}
	return cell, nil
}
