//go:build cgo

package aspen

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"
)

func TestAHungHandlerLosesItsItem(t *testing.T) {
	ctx := background(t)
	queue := embedded(t).Queue("q", QueueOptions{AttemptsMax: 2, AttemptTimeout: 50 * time.Millisecond, DeadKeys: "hold"})
	must(queue.Work(ctx, 1, func(ctx context.Context, _ *QueueItem) error {
		<-ctx.Done()
		return ctx.Err()
	}))
	must(queue.PutMany(ctx, [][]byte{{1}, {2}}, ItemKey("k")))
	until(t, "the dead letter", func() bool { return must(queue.Info(ctx)).Dead == 1 })
	wantEqual(t, must(queue.Info(ctx)).Blocked, uint64(1))
}

func failUntil(attempts *atomic.Int32, last int32) error {
	if attempts.Add(1) < last {
		return errors.New("an outage")
	}
	return nil
}

type keptOrder struct {
	Lines []struct {
		Count int
		ID    string `json:",omitempty"`
	}
	Buyer struct{ Name string }
	runs  *atomic.Int32
}

func (o *keptOrder) Pass(ctx context.Context, id string) error {
	return CurrentActor(ctx).Tell("order", id, "flaky")
}

func (o *keptOrder) Flaky(context.Context) error { return failUntil(o.runs, 2) }

func (o *keptOrder) Edit(_ context.Context, removed, added int) error {
	o.Buyer.Name, o.Lines = "bo", o.Lines[removed:]
	for i := range o.Lines {
		o.Lines[i].Count += added
	}
	return nil
}

func TestAnAppGoesOnRetrying(t *testing.T) {
	ctx, node, app := background(t), embedded(t), &App{Defaults: "0.4"}
	var items, jobs, told atomic.Int32
	app.Consumer("q", func(context.Context, *QueueItem) error { return failUntil(&items, 6) })
	app.Job("j", func(context.Context, *JobAttempt) (any, error) { return nil, failUntil(&jobs, 4) })
	app.Actor("order", func() any { return &keptOrder{runs: &told} })
	startApp(t, app, node)
	must(node.Queue("q", QueueOptions{Backoff: time.Millisecond}).Put(ctx, nil))
	must(node.Jobs().SubmitWith(ctx, "j", nil, SubmitOptions{JobOptions: JobOptions{Backoff: time.Millisecond}}))
	must(node.Actors().Call(ctx, "order", "a", "pass", "b"))
	until(t, "all attempts", func() bool { return items.Load() == 6 && jobs.Load() == 4 && told.Load() == 2 })
}

func TestAFailedJobAndAReplacedTicketsScheduleStay(t *testing.T) {
	ctx := background(t)
	_, nodes, ticket := network(t, 1)
	serial := ScheduleOptions{Every: 100 * time.Millisecond, Overlap: "skip"}
	wantEqual(t, connect(t, ticket).Jobs().Schedule(ctx, "tick", nil, serial), nil)
	must(nodes[0].RevokeKeepingWork(ctx, ticket))
	var runs atomic.Int32
	jobs, handler := nodes[0].Jobs(), func(context.Context, *JobAttempt) (any, error) { return nil, failUntil(&runs, 2) }
	must(jobs.Worker(ctx, "j", JobWorkerOptions{FailedRetention: time.Hour}, handler))
	for i := 0; i < 2; i++ {
		must(jobs.SubmitWith(ctx, "j", nil, SubmitOptions{JobOptions: JobOptions{AttemptsMax: 1, Retention: time.Second / 2}}))
	}
	until(t, "the end of the retention", func() bool {
		kind := must(jobs.Kinds(ctx))[0]
		return kind.Failed == 1 && kind.Ready+kind.Running+kind.Succeeded == 0
	})
	wantEqual(t, int(must(jobs.Kinds(ctx))[1].Ready), 1)
	must(jobs.Worker(ctx, "tick", JobWorkerOptions{}, handler))
	until(t, "another tick", func() bool { return runs.Load() > 3 })
}

func TestAnOlderHostKeepsNestedFields(t *testing.T) {
	ctx, actors := background(t), embedded(t).Actors()
	must(actors.Register(ctx, "order", func() any { return &keptOrder{} }, ActorOptions{LossyValues: "refuse"}))
	must(actors.Call(ctx, "order", "a", "edit", 0, 0))
	newer := `{"buyer":{"name":"ada","zip":1},"lines":[{"count":1,"tax":1},{"count":2,"tax":2}]}`
	wantEqual(t, actors.SetState(ctx, "order", "a", []byte(newer)), nil)
	must(actors.Call(ctx, "order", "a", "edit", 1, 0))
	wantEqual(t, string(must(actors.Info(ctx, "order", "a")).State), `{"Buyer":{"Name":"bo","zip":1},"Lines":[{"Count":2,"tax":2}]}`)
	newer = `{"lines":[{"count":1,"ID":"a","tax":1},{"count":5,"tax":2}]}`
	wantEqual(t, actors.SetState(ctx, "order", "a", []byte(newer)), nil)
	must(actors.Call(ctx, "order", "a", "edit", 0, 1))
	wantEqual(t, string(must(actors.Info(ctx, "order", "a")).State), `{"Buyer":{"Name":"bo"},"Lines":[{"Count":2,"ID":"a","tax":1},{"Count":6}]}`)
}

func TestAToldCallReachesAnotherPartition(t *testing.T) {
	ctx := background(t)
	_, nodes, _ := network(t, 1)
	shop := must(nodes[0].Partitions(ctx, "shop", 2, PartitionsOptions{Create: true}))
	var runs atomic.Int32
	create := func() any { return &keptOrder{runs: &runs} }
	must(shop.RegisterActors(ctx, "clerk", create))
	must(shop.RegisterActors(ctx, "order", create, ActorOptions{StrayCalls: "route", RetryFor: time.Minute}))
	away := "b"
	for shop.Of([]byte(away)) == shop.Of([]byte("a")) {
		away += "b"
	}
	must(shop.CallActor(ctx, "clerk", "a", "pass", away))
	until(t, "the receiver", func() bool { return errorOf(shop.Of([]byte(away)).Actors().Info(ctx, "order", away)) == nil })
}
