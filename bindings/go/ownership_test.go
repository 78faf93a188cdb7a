package aspen

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"
)

func TestScopeEndsItsInnerScopesAndGroups(t *testing.T) {
	everywhere(t, func(t *testing.T, host, user *Node) {
		ctx := background(t)
		must(host.Daemons().Register(ctx, "counter", newCounter))
		must(user.Daemons().Spawn(ctx, "counter", "parent"))
		outer := must(user.Scope(ctx, ScopeOptions{}))
		inner := must(outer.Scope(ctx, ScopeOptions{Name: "inner", Deadline: time.Hour}))
		job := must(inner.Submit(ctx, "work", 1))
		children := []Child{{Kind: "counter", Name: "x"}, JobChild("work", "y", nil, JobChildOptions{})}
		for kind, group := range map[string]*DaemonGroup{
			"fork":       must(inner.ForkGroup(ctx, "parent", "a", 1, DaemonGroupOptions{})),
			"replica":    must(outer.ReplicaGroup(ctx, "counter", "b", 2, DaemonGroupOptions{})),
			"standby":    must(outer.StandbyGroup(ctx, "counter", "c", 2, DaemonGroupOptions{})),
			"supervisor": must(outer.Supervise(ctx, "d", children, SupervisorOptions{})),
		} {
			wantEqual(t, must(group.Info(ctx)).Kind, kind)
		}
		wantEqual(t, outer.Close(ctx), nil)
		wantEqual(t, must(job.Info(ctx)).Error, `it was cancelled, because the scope "inner" has ended`)
		wantEqual(t, len(must(user.Daemons().Groups(ctx))), 0)
		wantEqual(t, inner.Close(ctx), nil)

		late := must(user.Scope(ctx, ScopeOptions{Deadline: time.Nanosecond}))
		_, err := late.Submit(ctx, "work", 1)
		wantEqual(t, errors.Is(err, ErrDeadlineExceeded), true)
		wantEqual(t, late.Close(ctx), nil)
	})
}

func TestSupervisorRestartsAFailedJob(t *testing.T) {
	everywhere(t, func(t *testing.T, host, user *Node) {
		ctx, seen := background(t), make(chan Body, 3)
		must(host.Jobs().Worker(ctx, "stage", JobWorkerOptions{}, func(_ context.Context, job *JobAttempt) (any, error) {
			if seen <- job.Payload; job.ID == "stage/1" {
				return nil, errors.New("once")
			}
			return nil, nil
		}))
		children := []Child{JobChild("stage", "a", 7, JobChildOptions{})}
		line := must(user.Daemons().Supervise(ctx, "line", children, SupervisorOptions{Backoff: time.Millisecond}))
		wantEqual(t, <-seen, Body{Data: []byte("7"), JSON: true})
		wantEqual(t, <-seen, Body{Data: []byte("7"), JSON: true})
		options := JobChildOptions{AttemptsMax: 2, AttemptTimeout: time.Hour, Shutdown: time.Second}
		wantEqual(t, line.Add(ctx, JobChild("stage", "b", []byte("raw"), options)), nil)
		wantEqual(t, <-seen, Body{Data: []byte("raw")})
		wantEqual(t, must(line.Members(ctx))[0].Job, "stage/2")
		wantEqual(t, line.Add(ctx, JobChild("stage", "c", func() {}, options)) != nil, true)
	})
}

func TestExitPassesFromADaemonThroughLinkedJobs(t *testing.T) {
	everywhere(t, func(t *testing.T, host, user *Node) {
		ctx := background(t)
		must(host.Daemons().Register(ctx, "counter", newCounter))
		daemon := must(user.Daemons().Spawn(ctx, "counter", "c1"))
		first, second := must(user.Jobs().Submit(ctx, "work", 1)), must(user.Jobs().Submit(ctx, "work", 2))
		wantEqual(t, daemon.Link(ctx, first.LinkName()), nil)
		wantEqual(t, first.Link(ctx, second.LinkName()), nil)
		wantEqual(t, daemon.Kill(ctx, "drill"), nil)
		if err := second.Result(ctx, nil); err == nil || !strings.Contains(err.Error(), "its link to c1: killed: drill") {
			t.Fatal(err)
		}
	})
}

// Programs of release 0.3 may compare the type.
var _ = Scope{} == Scope{}
