// Waiter works as waiter.py does.
package main

import (
	"aspen"
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
	"time"
)

var (
	node  = must(aspen.Connect(context.Background(), ""))
	store = node.Store(os.Args[2])
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func follow(ctx context.Context, plan string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	for words := strings.Fields(plan); len(words) > 1; words = words[2:] {
		name, rest := words[1], strings.Join(words[2:], " ")
		switch words[0] {
		case "lock":
			must(store.Lock(ctx, name, aspen.LockOptions{}))
		case "permit":
			must(store.Semaphore(name, 1, aspen.HoldOptions{}).Acquire(ctx, 1))
		case "meet":
			must(must(store.Barrier(ctx, name, 2, aspen.HoldOptions{})).Wait(ctx))
		case "call":
			must(0, node.Call(ctx, name+".follow", rest, nil))
		case "job":
			must(0, must(store.Jobs().Submit(ctx, name, rest)).Result(ctx, nil))
		case "actor":
			kind, id, _ := strings.Cut(name, "/")
			must(store.Actors().Call(ctx, kind, id, "follow", rest))
		case "daemon":
			must(must(store.Daemons().Get(ctx, name)).Call(ctx, []byte(rest)))
		case "detach":
			ctx = aspen.Detached(ctx)
			fallthrough
		case "spawn":
			go func() { must(follow(ctx, rest)) }()
			select {}
		}
	}
	select {}
}

func followJob(ctx context.Context, job *aspen.JobAttempt) (any, error) {
	return follow(ctx, strings.Trim(string(job.Payload.Data), `"`))
}

func followInStep(_ context.Context, flow *aspen.Workflow) (any, error) {
	return aspen.StepWith(flow, "follow", func(ctx context.Context) (any, error) { return followJob(ctx, flow.JobAttempt) })
}

type actor struct{}

func (*actor) Follow(ctx context.Context, plan string) ([]byte, error) { return follow(ctx, plan) }

type daemon struct{}

func (daemon) Snapshot() ([]byte, error) { return nil, nil }
func (daemon) Restore([]byte) error      { return nil }
func (daemon) Process(ctx context.Context, event aspen.DaemonEvent) ([]byte, error) {
	return follow(ctx, string(event.Data))
}

func main() {
	ctx, name := context.Background(), os.Args[1]
	must(node.Serve(ctx, name, aspen.Methods{"follow": aspen.Unary(follow)}))
	must(store.Jobs().Worker(ctx, name, aspen.JobWorkerOptions{Concurrency: 32}, followJob))
	must(store.Jobs().Worker(ctx, name+"-one", aspen.JobWorkerOptions{}, followJob))
	must(store.Jobs().Workflow(ctx, name+"-flow", aspen.JobWorkerOptions{}, followInStep))
	must(store.Queue(name, aspen.QueueOptions{}).Work(ctx, 32, func(ctx context.Context, item *aspen.QueueItem) error {
		_, err := follow(ctx, string(item.Data))
		return err
	}))
	must(store.Actors().Register(ctx, name, func() any { return &actor{} }))
	must(store.Daemons().Register(ctx, name, func() aspen.Daemon { return daemon{} }))
	fmt.Println(node.ID())
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		go func(plan string) { must(follow(ctx, plan)) }(lines.Text())
	}
}
