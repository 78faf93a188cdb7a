//go:build cgo

package aspen

import (
	"io"
	"net"
	"testing"
	"time"
)

func TestMapsSetsAndLists(t *testing.T) {
	ctx, node, a, b := background(t), embedded(t), []byte("a"), []byte("b")
	prices, tags, list := node.Map("m"), node.Set("s"), node.List("l")
	wantEqual(t, prices.Update(ctx, map[string][]byte{"a": nil}), nil)
	wantEqual(t, [][]byte{must(prices.Get(ctx, a, LocalRead)), must(prices.Get(ctx, b))}, [][]byte{{}, nil})
	wantEqual(t, must(prices.CompareAndSet(ctx, a, nil, b)), false)
	wantEqual(t, must(prices.CompareAndSet(ctx, a, []byte{}, b)), true)
	items := must(prices.Items(ctx))
	wantEqual(t, must(items.Next(ctx)), CollectionItem{Key: a, Value: b})
	wantEqual(t, errorOf(items.Next(ctx)), io.EOF)
	wantEqual(t, []int{must(tags.Add(ctx, a, b)), must(tags.Remove(ctx, a)), must(tags.Size(ctx))}, []int{2, 1, 1})
	wantEqual(t, must(tags.Contains(ctx, b)), true)

	must(list.Append(ctx, a, a))
	watch := must(list.Watch(ctx, CollectionWatchOptions{}))
	defer watch.Close()
	must(list.Insert(ctx, -1, b))
	change := must(watch.Next(ctx))
	wantEqual(t, []any{change.Kind, change.Index, change.Value}, []any{ChangeInsert, 1, b})
	wantEqual(t, list.Set(ctx, 0, b), nil)
	wantEqual(t, [][]byte{must(list.Pop(ctx, -1)), must(list.Get(ctx, 0))}, [][]byte{a, b})
	wantCode(t, node.Map("l").Put(ctx, a, b), ErrWrongKind)
	wantEqual(t, must(list.Clear(ctx)), 2)
}

func TestCellsAndPriorityQueues(t *testing.T) {
	ctx, node, a, b := background(t), embedded(t), []byte("a"), []byte("b")
	cell, once, ranked := node.Cell("c"), node.Once("o"), node.PriorityQueue("q")
	wantEqual(t, []any{must(once.Set(ctx, a)), must(once.Set(ctx, b)), must(once.Wait(ctx))}, []any{true, false, a})
	wantEqual(t, []any{cell.Set(ctx, a), must(cell.CompareAndSet(ctx, a, b)), must(cell.Get(ctx))}, []any{nil, true, b})
	wantEqual(t, []error{ranked.Push(ctx, a, 1, b), ranked.Push(ctx, b, -1, a)}, []error{nil, nil})
	ends := []*CollectionItem{{Key: a, Value: b, Priority: 1}, {Key: b, Value: a, Priority: -1}}
	wantEqual(t, []*CollectionItem{must(ranked.Max(ctx)), must(ranked.Min(ctx))}, ends)
	wantEqual(t, []*CollectionItem{must(ranked.PopMax(ctx)), must(ranked.PopMin(ctx))}, ends)
	wantEqual(t, must(ranked.Get(ctx, a)) == nil, true)
}

func TestRegistry(t *testing.T) {
	ctx, registry := background(t), embedded(t).Registry()
	endpoint := Endpoint{Address: "a:1", Metadata: map[string]string{"zone": "b"}, Healthy: true}
	wantEqual(t, registry.Register(ctx, "db", "a:1", EndpointOptions{Metadata: endpoint.Metadata}), nil)
	wantEqual(t, must(registry.Lookup(ctx, "db", LookupOptions{})), []Endpoint{endpoint})
	watch := must(registry.Watch(ctx, "db"))
	defer watch.Close()
	wantEqual(t, registry.Deregister(ctx, "db", "a:1"), nil)
	wantEqual(t, []any{must(watch.Next(ctx)), must(watch.Next(ctx)).Removed}, []any{endpoint, true})
}

func TestAProbeFollowsItsEndpointAndBadOnesAreRefused(t *testing.T) {
	ctx, registry := background(t), embedded(t).Registry()
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	register := func(probe Probe) error {
		return registry.RegisterWithProbe(ctx, "db", listener.Addr().String(), probe, EndpointOptions{})
	}
	for _, bad := range []Probe{{"ping", 0}, {"tcp://127.0.0.1", 0}, {"tcp", time.Millisecond}, {"", time.Second}} {
		wantCode(t, register(bad), ErrInvalidArgument)
	}
	watch := must(registry.Watch(ctx, "db"))
	defer watch.Close()
	wantEqual(t, register(Probe{"tcp", 100 * time.Millisecond}), nil)
	wantEqual(t, must(watch.Next(ctx)).Healthy, true)
	listener.Close()
	changed := must(watch.Next(ctx))
	wantEqual(t, []bool{changed.Healthy, changed.Removed}, []bool{false, false})
}
