package aspen

import (
	"context"
	"testing"
)

func TestEveryWaitIsListedBelowItsHandlerAndEndsWithTheCall(t *testing.T) {
	ctx, node, ended := background(t), embedded(t), make(chan error, 1)
	permits, election := node.Semaphore("permits", 1, HoldOptions{}), node.Election("led", HoldOptions{})
	barrier, job := must(node.Barrier(ctx, "alone", 2, HoldOptions{})), must(node.Jobs().Submit(ctx, "unserved", nil))
	watch, messages := must(node.KV().Watch(ctx, WatchOptions{Key: []byte("quiet")})), must(node.Subscribe(ctx, "quiet"))
	waits := map[string]func(context.Context) error{
		"lock_acquire":      func(ctx context.Context) error { return errorOf(node.Lock(ctx, "taken", LockOptions{})) },
		"semaphore_acquire": func(ctx context.Context) error { return errorOf(permits.Acquire(ctx, 1)) },
		"election_campaign": func(ctx context.Context) error { return errorOf(election.Campaign(ctx, nil)) },
		"barrier_wait":      func(ctx context.Context) error { return errorOf(barrier.Wait(ctx)) },
		"queue_take":        func(ctx context.Context) error { return errorOf(node.Queue("empty", QueueOptions{}).Take(ctx)) },
		"jobs_result":       func(ctx context.Context) error { return job.Result(ctx, nil) },
		"kv_watch_next":     func(ctx context.Context) error { return errorOf(watch.Next(ctx)) },
		"subscription_next": func(ctx context.Context) error { return errorOf(messages.Next(ctx)) },
	}
	for _, taken := range []string{"lock_acquire", "semaphore_acquire", "election_campaign"} {
		wantEqual(t, waits[taken](ctx), nil)
	}
	must(node.Serve(ctx, "s", Methods{"wait": Unary(func(ctx context.Context, name string) (any, error) {
		defer must(node.Lock(ctx, "own", LockOptions{})).Release(ctx) // the next call needs it
		ended <- waits[name](ctx)
		ended <- errorOf(node.KV().Put(ctx, []byte("key"), nil))
		ended <- errorOf(node.KV().Put(Detached(ctx), []byte("key"), nil))
		return nil, nil
	})}))
	listed := func(matches func(Activity) bool) bool {
		for _, row := range must(node.Inspect(ctx, InspectOptions{})) {
			if matches(row) {
				return true
			}
		}
		return false
	}
	for name := range waits {
		call := must(node.CallStream(ctx, "s.wait", name))
		until(t, name, func() bool {
			return listed(func(row Activity) bool { return row.Name == name && row.Object != "own" && row.Parent != 0 })
		})
		call.Close()
		wantCode(t, <-ended, ErrCancelled)
		wantCode(t, <-ended, ErrCancelled)
		wantEqual(t, <-ended, nil)
	}
	until(t, "the last answer", func() bool { return !listed(func(row Activity) bool { return row.Kind == ActivityHandler }) })
	wantEqual(t, listed(func(row Activity) bool { return row.Object == "taken" && row.Task == goroutineID() && row.Task != 0 }), true)
	wantEqual(t, must(node.Inspect(ctx, InspectOptions{Of: node.ID(), Engine: true}))[0].Kind, ActivityRegion)
}
