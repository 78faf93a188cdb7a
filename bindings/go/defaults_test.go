//go:build cgo

package aspen

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
)

func TestDefaultsMatchTheFixture(t *testing.T) {
	var table struct {
		Unstated string
		Releases []map[string]any
		Unknown  []string
	}
	fixture(t, "defaults.json", &table)
	for _, row := range table.Releases {
		got := defaultsOf(row["release"].(string))
		wantEqual(t, []any{got.strict, got.replayChecks, got.lossyValues, got.store},
			[]any{row["strict"], row["replay_checks"], row["lossy_values"], row["store"]})
	}
	t.Setenv("ASPEN_DEFAULTS", " ")
	ctx, node := background(t), embedded(t)
	wantEqual(t, node.Defaults(), table.Unstated)
	for _, release := range table.Unknown {
		wantFailure(t, errorOf(Open(ctx, t.TempDir(), NodeOptions{Defaults: release})), ErrInvalidArgument, "0.3")
		wantFailure(t, (&App{Defaults: release}).Start(ctx, node), ErrInvalidArgument, "0.3")
	}
	wantFailure(t, errorOf(node.Actors().Register(ctx, "a", newForgetful, ActorOptions{LossyValues: "x"})), ErrInvalidArgument, "warn")
	wantFailure(t, errorOf(node.Jobs().Workflow(ctx, "a", JobWorkerOptions{LossyValues: "x"}, lossyFlow)), ErrInvalidArgument, "warn")
	wantFailure(t, errorOf(node.Jobs().Workflow(ctx, "a", JobWorkerOptions{ReplayChecks: "x"}, lossyFlow)), ErrInvalidArgument, "names")
}

type forgetful struct{ calls int }

func (f *forgetful) Count(context.Context) error { f.calls++; return nil }

func newForgetful() any { return &forgetful{} }

func lossyFlow(_ context.Context, flow *Workflow) (any, error) {
	return Step(flow, "s", func() (receiptLine, error) { return receiptLine{"tea", 3}, nil }, nil)
}

func TestDefaultsComeFromTheOptionTheAppTheNodeAndTheEnvironment(t *testing.T) {
	t.Setenv("ASPEN_STORE", "")
	for _, row := range []struct {
		option, app, node, variable string
		refused                     bool
	}{
		{"", "", "", "", false},
		{"", "", "", " 0.4\n", true},
		{"", "", "0.2", "0.4", false},
		{"", "0.4", "0.2", "", true},
		{"warn", "0.4", "", "", false},
		{"refuse", "0.2", "", "", true},
	} {
		t.Setenv("ASPEN_DEFAULTS", row.variable)
		ctx, app := background(t), App{Defaults: row.app}
		node := must(Open(ctx, t.TempDir(), NodeOptions{Defaults: row.node}))
		app.Actor("actor", newForgetful, ActorOptions{LossyValues: row.option})
		app.Workflow("flow", lossyFlow, JobWorkerOptions{LossyValues: row.option})
		wantEqual(t, app.Start(ctx, node), nil)
		_, called := node.Actors().Call(ctx, "actor", "a", "count")
		ran := must(node.Jobs().Submit(ctx, "flow", nil)).Result(ctx, nil)
		if (called != nil) != row.refused || (ran != nil) != row.refused {
			t.Errorf("with %+v: the call gave %v, and the run %v", row, called, ran)
		}
		app.Stop(ctx)
		wantEqual(t, node.Close(ctx), nil)
	}
}

func TestDefaultsOfAnAppReachTheNodeThatItOpens(t *testing.T) {
	_, _, ticket := network(t, 1)
	t.Setenv("ASPEN_TICKET", ticket)
	ctx, app := background(t), App{Defaults: "0.4"}
	wantEqual(t, app.Start(ctx, nil), nil)
	defer app.Stop(ctx)
	wantEqual(t, app.Node().Defaults(), "0.4")
}

func TestDefaultsMakeAWorkflowStrictUnlessItSaysOtherwise(t *testing.T) {
	t.Setenv("ASPEN_DEFAULTS", "0.4")
	t.Setenv("ASPEN_REPLAY_ALWAYS", "1")
	c := newFlowCase(t)
	changing := func(kind string, policy ChangePolicy) *Job {
		var replayed atomic.Bool
		c.serve(kind, policy, func(flow *Workflow) (any, error) {
			_, _ = Step(flow, fmt.Sprint(replayed.Swap(true)), func() (int, error) { return 1, nil }, nil)
			return c.effect(flow, "done")
		})
		return c.submit(kind)
	}
	c.wantResult(changing("stated", RunOnChange), `"done"`)
	job := changing("unstated", DefaultOnChange)
	until(t, "the pause", func() bool { return must(job.Info(c.ctx)).Error != "" })
	wantPart(t, must(job.Info(c.ctx)).Error, "which is new")
}
