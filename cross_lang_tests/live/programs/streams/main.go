// The Go program of test_stream_endings.py.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand"
	"os"
	"strconv"
	"strings"
	"time"

	"aspen"
)

var (
	background = context.Background()
	timeouts   = map[string]time.Duration{
		"zero": 0, "short": 5 * time.Millisecond, "negative": -time.Second, "largest": math.MaxInt64,
	}
)

type read func(context.Context) ([]byte, error)

type reader struct {
	read, loop   read
	close, drain func()
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func streamReader[T any](stream *aspen.Stream[T], value func(T) []byte) reader {
	next := func(ctx context.Context) ([]byte, error) {
		item, err := stream.Next(ctx)
		return value(item), err
	}
	return reader{read: next, loop: next, close: stream.Close}
}

func watchReader(watch *aspen.Watch) reader {
	var events []aspen.Event
	next := func(ctx context.Context) ([]byte, error) {
		if len(events) == 0 || ctx.Err() != nil {
			batch, err := watch.Next(ctx)
			if err != nil {
				return nil, err
			}
			events = append(events, batch.Events...)
		}
		value := events[0].Entry.Value
		events = events[1:]
		return value, nil
	}
	loop := func(ctx context.Context) (value []byte, outcome error) {
		outcome = io.EOF
		watch.All(ctx)(func(event aspen.Event, err error) bool {
			if outcome = err; err == nil {
				value = event.Entry.Value
			}
			return false
		})
		return value, outcome
	}
	return reader{read: next, loop: loop, close: watch.Close}
}

func waitReader(node *aspen.Node, kind, name string) reader {
	wait := func(ctx context.Context) ([]byte, error) {
		if kind == "lock" {
			held, err := node.Lock(ctx, name, aspen.LockOptions{})
			if err != nil {
				return nil, err
			}
			return []byte("1"), held.Release(background)
		}
		item, err := node.Queue(name, aspen.QueueOptions{}).Take(ctx)
		if err != nil {
			return nil, err
		}
		return item.Data, item.Ack(background)
	}
	return reader{read: wait, loop: wait}
}

func open(node *aspen.Node, kind, name string) reader {
	switch kind {
	case "take", "lock":
		return waitReader(node, kind, name)
	case "log":
		records := must(node.EventLog(name).Follow(background, aspen.FromOldest()))
		return streamReader(records, func(record aspen.EventRecord) []byte { return record.Data })
	case "collection":
		changes := must(node.Map(name).Watch(background, aspen.CollectionWatchOptions{}))
		return streamReader(changes, func(change aspen.CollectionChange) []byte { return change.Value })
	case "watch":
		return watchReader(must(node.KV().Watch(background, aspen.WatchOptions{Prefix: []byte(name + "/")})))
	case "call":
		parts := must(node.CallStream(background, "feeder.parts", name))
		return streamReader(parts, func(part aspen.Body) []byte { return part.Data })
	}
	options := aspen.SubscribeOptions{Delivery: aspen.DeliveryReliable}
	if kind == "group" {
		options.Group = "workers"
	}
	subscription := must(node.Subscribe(background, name, options))
	messages := streamReader(subscription.Stream, func(message aspen.Message) []byte { return message.Data })
	messages.drain = func() { must(0, subscription.Drain(background)) }
	return messages
}

func outcome(item []byte, err error) string {
	var failure *aspen.Error
	if errors.As(err, &failure) {
		return failure.Name
	} else if err == io.EOF {
		return "end"
	}
	return string(must(item, err))
}

func abandonReads(r reader, count int, seed int64) string {
	random := rand.New(rand.NewSource(seed))
	var items []string
	for len(items) < count {
		patience := time.Duration(random.Int63n(int64(time.Millisecond)))
		if random.Intn(8) == 0 {
			patience *= 100 // enough for a take, which needs a write
		}
		limit := []time.Duration{patience, time.Hour}[random.Intn(2)]
		ctx, cancel := context.WithTimeout(background, limit)
		timer := time.AfterFunc(patience, cancel)
		if item := outcome(r.read(ctx)); item != "CANCELLED" && item != "DEADLINE_EXCEEDED" {
			items = append(items, item)
		}
		timer.Stop()
		cancel()
	}
	return strings.Join(items, " ")
}

type program struct {
	node *aspen.Node
	reader
}

func (p *program) run(verb, first, second string) string {
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	actions := map[string]func(){"close": p.close, "drain": p.drain, "cancel": cancel, "close-node": func() {
		must(0, p.node.Close(background))
		p.node = nil
	}}
	switch verb {
	case "open":
		if p.node == nil {
			p.node = must(aspen.ConnectWith(background, os.Getenv("ASPEN_TICKET"), aspen.ClientOptions{Defaults: "0.5"}))
		}
		p.reader = open(p.node, first, second)
	case "do":
		actions[first]()
	case "read":
		if timeout, limited := timeouts[first]; limited {
			ctx, cancel = context.WithTimeout(ctx, timeout)
			defer cancel()
		}
		return outcome(p.read(ctx))
	case "during":
		acted := make(chan struct{})
		time.AfterFunc(20*time.Millisecond, func() { actions[first](); close(acted) })
		defer func() { <-acted }()
		return outcome(p.loop(ctx))
	case "loop":
		return outcome(p.loop(ctx))
	case "abandon":
		return abandonReads(p.reader, must(strconv.Atoi(first)), must(strconv.ParseInt(second, 10, 64)))
	}
	return "ok"
}

func main() {
	var p program
	fmt.Println("ready")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fields := append(strings.Fields(lines.Text()), "", "")
		fmt.Println(p.run(fields[0], fields[1], fields[2]))
	}
}
