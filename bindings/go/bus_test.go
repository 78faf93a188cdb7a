package aspen

import (
	"io"
	"strings"
	"testing"
)

func TestBusFiltersFollowTheFixtures(t *testing.T) {
	var vectors struct {
		Events         []string
		Valid, Invalid []struct {
			Filter, Reason string
			Matches        []uint64
		}
	}
	fixture(t, "bus.json", &vectors)
	ctx := background(t)
	bus := must(embedded(t).Bus(ctx, "b"))
	wantEqual(t, bus.EmitBatch(ctx, convertAll(vectors.Events, func(e string) any { return []byte(e) })), nil)
	wantEqual(t, bus.Flush(ctx), nil)
	for _, one := range vectors.Valid {
		page := must(bus.Poll(ctx, BusReadOptions{Filter: one.Filter}))
		wantEqual(t, convertAll(page.Events, func(e BusEvent) uint64 { return e.Offset }), one.Matches)
	}
	for _, one := range vectors.Invalid {
		err := errorOf(bus.Poll(ctx, BusReadOptions{Filter: one.Filter}))
		wantEqual(t, strings.Contains(err.Error(), one.Reason), true)
	}
}

func TestBusStoresAReplayOnce(t *testing.T) {
	ctx, node := background(t), embedded(t)
	options := BusOptions{Shards: 2, NonceFile: t.TempDir() + "/nonce"}
	first := must(node.Bus(ctx, "b", options))
	wantEqual(t, first.Emit(ctx, "a", EmitOptions{Key: "k", Sequence: 1}), nil)
	first.Close()
	bus := must(node.Bus(ctx, "b", options))
	subscription := must(bus.Subscribe(ctx, BusReadOptions{Cursor: must(bus.Poll(ctx)).Cursor}))
	wantCode(t, bus.Emit(ctx, make(chan int)), ErrInvalidArgument)
	wantEqual(t, bus.EmitBatch(ctx, []any{"a", "b"}, EmitOptions{Key: "k", Sequence: 1}), nil)
	wantEqual(t, string(must(subscription.Next(ctx)).Data), `"b"`)
	wantEqual(t, bus.Flush(ctx), nil)
	wantEqual(t, must(bus.Statistics(ctx)).Duplicates, uint64(1))
	bus.Close()
	wantEqual(t, errorOf(subscription.Next(ctx)), io.EOF)
}
