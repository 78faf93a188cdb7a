package main

import (
	"context"
	"crypto/rand"
	"log"
	"strings"
	"sync"
	"sync/atomic"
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

// takeAhead refills a buffer by halves, as JetStream's client does. stop releases what is left in it.
func takeAhead(ctx context.Context, queue *aspen.Queue) (take func() *aspen.QueueItem, stop func()) {
	buffer := make(chan *aspen.QueueItem, *prefetch/2)
	var stopped atomic.Bool
	go func() {
		defer close(buffer)
		for !stopped.Load() {
			for _, item := range must(queue.TakeMany(ctx, cap(buffer))) {
				buffer <- item
			}
		}
	}()
	return func() *aspen.QueueItem { return <-buffer }, func() {
		stopped.Store(true)
		var releases sync.WaitGroup
		for item := range buffer {
			releases.Go(func() { check(item.Release(ctx)) })
		}
		releases.Wait()
	}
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
	take, stop := func() *aspen.QueueItem { return must(queue.Take(ctx)) }, func() {}
	if *prefetch > 0 {
		take, stop = takeAhead(ctx, queue)
	}
	run := func(int) bool {
		must(queue.Put(ctx, payload()))
		check(take().Ack(ctx))
		return true
	}
	return run, func() {
		stop()
		if info := must(queue.Info(ctx)); int(info.Ready) != *backlog || info.InFlight != 0 {
			log.Fatalf("the queue should have %d ready items: %+v", *backlog, info)
		}
		check(node.Close(ctx))
	}
}

// createStream retries until the cluster has formed, and returns a connection to the stream's leader.
func createStream(ctx context.Context, retention jetstream.RetentionPolicy) jetstream.JetStream {
	first := must(jetstream.New(must(nats.Connect(*target))))
	defer first.Conn().Close()
	config := jetstream.StreamConfig{
		Name: *name, Retention: retention, Storage: jetstream.FileStorage, Replicas: 3,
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

func jetStreamQueue(ctx context.Context) (step, func()) {
	js := createStream(ctx, jetstream.WorkQueuePolicy)
	for range *backlog {
		must(js.PublishAsync(*name, payload()))
	}
	<-js.PublishAsyncComplete()
	config := jetstream.ConsumerConfig{Durable: "workers", AckWait: time.Hour}
	consumer := must(js.CreateConsumer(ctx, *name, config))
	take, stop := func() jetstream.Msg { return must(consumer.Next()) }, func() {}
	if *prefetch > 0 {
		messages := must(consumer.Messages(jetstream.PullMaxMessages(*prefetch)))
		take, stop = func() jetstream.Msg { return must(messages.Next()) }, messages.Stop
	}
	run := func(int) bool {
		must(js.Publish(ctx, *name, payload()))
		check(take().DoubleAck(ctx))
		return true
	}
	return run, func() {
		stop()
		check(js.DeleteStream(ctx, *name))
	}
}
