//go:build cgo

package aspen

import (
	"context"
	"encoding/hex"
	"sort"
	"strings"
	"testing"
)

func TestStoresStayApart(t *testing.T) {
	ctx, node, k := background(t), embedded(t), []byte("k")
	wantCode(t, errorOf(node.Store("orders").KV().Get(ctx, k)), ErrNotFound)
	orders := must(node.CreateStore(ctx, "orders", StoreOptions{}))
	users := must(node.CreateStore(ctx, "users", StoreOptions{Replicas: 1}))
	wantEqual(t, convertAll(must(node.Stores(ctx)), func(s StoreInfo) int { return s.Replicas }), []int{3, 1})
	for _, store := range []*Store{orders, users} {
		revision := put(t, store.KV(), "k", store.Name())
		rows := must(store.SQL(ctx, "select value, mod_revision from kv"))
		wantEqual(t, []any{revision > 1<<47, must(rows.Next(ctx))}, []any{true, []any{store.Name(), int64(revision)}})
		rows.Close()
	}
	wantAbsent(t, node.KV(), "k")

	lock, job := must(orders.Lock(ctx, "l", LockOptions{})), must(orders.Jobs().Submit(ctx, "kind", nil))
	must(orders.KV().Fenced(lock.Fence).Batch().Enqueue("q", k).Apply(ctx))
	item := must(orders.Queue("q", QueueOptions{}).Take(ctx))
	for _, err := range []error{
		errorOf(users.KV().Fenced(lock.Fence).Put(ctx, k, k)),
		errorOf(users.Jobs().SubmitWith(ctx, "kind", nil, SubmitOptions{After: []string{job.ID}})),
		errorOf(users.KV().Batch().Else(func(b *Batch) { b.Ack(item) }).Apply(ctx)),
	} {
		wantFailure(t, err, ErrInvalidArgument, `the store "orders", but the call is on the store "users"`)
	}

	wantEqual(t, node.DeleteStore(ctx, "orders"), nil)
	wantAbsent(t, must(node.CreateStore(ctx, "orders", StoreOptions{})).KV(), "k")
	wantCode(t, errorOf(orders.KV().Get(ctx, k)), ErrNotFound)
	wantEqual(t, node.Close(ctx), nil)
	wantCode(t, errorOf(users.KV().Get(ctx, k)), ErrShutdown)
	wantCode(t, errorOf(node.Store("users").KV().Get(ctx, k)), ErrShutdown)
}

func TestJobsDaemonsAndActorsRunInTheirStore(t *testing.T) {
	ctx := background(t)
	user, host := memberAndClient(t)
	orders := must(user.CreateStore(ctx, "orders", StoreOptions{}))
	must(host.Store("orders").Jobs().Worker(ctx, "answer", JobWorkerOptions{},
		func(context.Context, *JobAttempt) (any, error) { return 42, nil }))
	must(host.Store("orders").Daemons().Register(ctx, "counter", newCounter))
	must(host.Store("orders").Actors().Register(ctx, "tally", func() any { return &tallyActor{} }))
	var answer int
	wantEqual(t, must(orders.Jobs().Submit(ctx, "answer", nil)).Result(ctx, &answer), nil)
	wantEqual(t, answer, 42)
	wantEqual(t, string(must(orders.Actors().Call(ctx, "tally", "ada", "add_more", 2)).Data), "2")
	visits := must(orders.Daemons().Spawn(ctx, "counter", "visits"))
	wantTotal(t, visits, 1, 1)
	wantEqual(t, len(must(user.Daemons().List(ctx))), 0)

	must(orders.Daemons().Register(ctx, "counter", newCounter))
	wantEqual(t, host.Close(ctx), nil)
	wantEqual(t, must(orders.Daemons().List(ctx))[0].Host, user.ID())
	wantTotal(t, visits, 1, 2)
}

func TestPartitionsSpreadKeysAQueueAndActors(t *testing.T) {
	var cases struct {
		Valid []struct {
			Key              string
			Count, Partition uint32
		}
	}
	fixture(t, "partition.json", &cases)
	wantEqual(t, len(cases.Valid) > 0, true)
	for _, c := range cases.Valid {
		wantEqual(t, PartitionOf(must(hex.DecodeString(c.Key)), c.Count), c.Partition)
	}

	ctx, node := background(t), embedded(t)
	parts := must(node.Partitions(ctx, "p", 3, PartitionsOptions{Create: true}))
	wantFailure(t, errorOf(node.Partitions(ctx, "p", 2, PartitionsOptions{})), ErrInvalidArgument, "has 3 partitions")
	keys, queue := strings.Split("abcdefghijkl", ""), parts.Queue("q", QueueOptions{})
	for _, key := range keys {
		put(t, parts.Of([]byte(key)).KV(), key, "")
		must(queue.Put(ctx, nil, ItemKey(key)))
	}
	scan := func(options RangeOptions) (found []string, err error) {
		cursor := parts.Range(ctx, options)
		for cursor.Next() {
			found = append(found, string(cursor.Entry().Key))
		}
		return found, cursor.Err()
	}
	wantEqual(t, must(scan(RangeOptions{PageEntries: 2})), keys)
	wantEqual(t, must(scan(RangeOptions{Reverse: true, Limit: 3})), []string{"l", "k", "j"})

	taken := make(chan string, len(keys))
	workers := must(queue.Work(ctx, 1, func(_ context.Context, item *QueueItem) error {
		taken <- item.Key
		return nil
	}))
	until(t, "all items", func() bool { return len(taken) == len(keys) })
	workers.Close()
	seen := convertAll(keys, func(string) string { return <-taken })
	sort.Strings(seen)
	wantEqual(t, seen, keys)
	hosts := must(parts.RegisterActors(ctx, "tally", func() any { return &tallyActor{} }))
	wantEqual(t, string(must(parts.CallActor(ctx, "tally", "a", "add_more", 2)).Data), "2")
	hosts.Close()

	wantEqual(t, node.DeleteStore(ctx, "p-1"), nil)
	found, err := scan(RangeOptions{})
	wantCode(t, err, ErrNotFound)
	wantEqual(t, len(found), 0)
}
