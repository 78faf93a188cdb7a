package main

import (
	"context"
	"crypto/rand"
	"log"
	"strings"
	"time"

	"aspen"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const fillBatch = 1000

// payload is incompressible, so a large backlog takes its full size on disk.
func payload() []byte {
	data := make([]byte, 256)
	must(rand.Read(data))
	return data
}

func aspenQueue(ctx context.Context) (step, func()) {
	node := connect(ctx)
	queue := node.Queue(*name, aspen.QueueOptions{})
	for missing := *backlog - int(must(queue.Info(ctx)).Ready); missing > 0; missing -= fillBatch {
		var batch [][]byte
		for range min(missing, fillBatch) {
			batch = append(batch, payload())
		}
		must(queue.PutMany(ctx, batch))
	}
	run := func(int) bool {
		must(queue.Put(ctx, payload()))
		check(must(queue.Take(ctx)).Ack(ctx))
		return true
	}
	return run, func() {
		if info := must(queue.Info(ctx)); int(info.Ready) != *backlog || info.InFlight != 0 {
			log.Fatalf("the queue should have %d ready items: %+v", *backlog, info)
		}
		check(node.Close(ctx))
	}
}

// createStream retries until the cluster has formed, and returns a connection to the stream's leader.
func createStream(ctx context.Context) jetstream.JetStream {
	first := must(jetstream.New(must(nats.Connect(*target))))
	defer first.Conn().Close()
	config := jetstream.StreamConfig{
		Name: *name, Retention: jetstream.WorkQueuePolicy, Storage: jetstream.FileStorage, Replicas: 3,
	}
	for start := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
		stream, err := first.CreateStream(attempt, config)
		cancel()
		if err == nil && stream.CachedInfo().Cluster.Leader != "" {
			port := strings.TrimPrefix(stream.CachedInfo().Cluster.Leader, "port-")
			return must(jetstream.New(must(nats.Connect("127.0.0.1:" + port))))
		}
		if time.Since(start) > time.Minute {
			log.Fatalf("cannot create the stream: %v", err)
		}
	}
}

// jetStreamQueue lets the consumer prefetch, as NATS recommends, so its take needs no round trip.
func jetStreamQueue(ctx context.Context) (step, func()) {
	js := createStream(ctx)
	for range *backlog {
		must(js.PublishAsync(*name, payload()))
	}
	<-js.PublishAsyncComplete()
	config := jetstream.ConsumerConfig{Durable: "workers", AckWait: time.Hour}
	messages := must(must(js.CreateConsumer(ctx, *name, config)).Messages())
	run := func(int) bool {
		must(js.Publish(ctx, *name, payload()))
		check(must(messages.Next()).DoubleAck(ctx))
		return true
	}
	return run, func() {
		messages.Stop()
		check(js.DeleteStream(ctx, *name))
	}
}
