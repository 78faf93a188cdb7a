package main

import (
	"context"
	"crypto/rand"
	"log"
	"sync"
	"sync/atomic"
	"time"

	"aspen"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/redis/go-redis/v9"
)

const (
	fillRecordBytes = 64
	fillWriters     = 4
)

// appends repeats one append. At the end it checks that the system has stored as many as it acknowledged.
func appends(send func(data []byte) error, stored func() uint64, cleanUp func()) (step, func()) {
	var sent atomic.Uint64
	data := payload()
	run := func(int) bool {
		check(send(data))
		sent.Add(1)
		return true
	}
	return run, func() {
		if count := stored(); count != sent.Load() {
			log.Fatalf("%d appends were acknowledged, but %d are stored", sent.Load(), count)
		}
		cleanUp()
	}
}

func appendsOn(ctx context.Context, node *aspen.Node, replicas int) (step, func()) {
	events := node.EventLog(*name)
	info := must(events.Configure(ctx, aspen.EventLogSettings{Durability: aspen.DurabilitySynced}))
	if len(info.Nodes) != replicas {
		log.Fatalf("the log should have %d replicas: %+v", replicas, info)
	}
	return appends(func(data []byte) error {
		_, err := events.Append(ctx, data)
		return err
	}, func() uint64 { return must(events.Info(ctx)).End }, func() {
		check(events.Delete(ctx))
		check(node.Close(ctx))
	})
}

func aspenLog(ctx context.Context) (step, func()) { return appendsOn(ctx, connect(ctx), 3) }

func embeddedLog(ctx context.Context) (step, func()) {
	return appendsOn(ctx, must(aspen.Open(ctx, *target)), 1)
}

func jetStreamLog(ctx context.Context) (step, func()) {
	js := createStream(ctx, jetstream.LimitsPolicy)
	return appends(func(data []byte) error {
		_, err := js.Publish(ctx, *name, data)
		return err
	}, func() uint64 { return must(js.Stream(ctx, *name)).CachedInfo().State.Msgs }, func() {
		check(js.DeleteStream(ctx, *name))
	})
}

func redisLog(ctx context.Context) (step, func()) {
	client := redis.NewClient(&redis.Options{Addr: *target, PoolSize: *clients, ReadTimeout: time.Minute})
	return appends(func(data []byte) error {
		return client.XAdd(ctx, &redis.XAddArgs{Stream: *name, Values: []any{"d", data}}).Err()
	}, func() uint64 { return uint64(must(client.XLen(ctx, *name).Result())) }, func() {
		check(client.Del(ctx, *name).Err())
	})
}

// fillLog appends batches until the log has -backlog records.
func fillLog(ctx context.Context) map[string]uint64 {
	node := connect(ctx)
	defer node.Close(ctx)
	events := node.EventLog(*name)
	batch := make([][]byte, fillBatch)
	for i := range batch {
		batch[i] = make([]byte, fillRecordBytes)
		must(rand.Read(batch[i]))
	}
	var missing atomic.Int64
	missing.Store(int64(*backlog) - int64(must(events.Configure(ctx, aspen.EventLogSettings{})).End))
	var writers sync.WaitGroup
	for range fillWriters {
		writers.Go(func() {
			for missing.Add(-fillBatch) >= 0 {
				must(events.AppendMany(ctx, batch))
			}
		})
	}
	writers.Wait()
	info := must(events.Info(ctx))
	return map[string]uint64{"records": info.End - info.First}
}
