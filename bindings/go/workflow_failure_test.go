package aspen

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

func (c *flowCase) serveWith(o JobWorkerOptions, handler func(*Workflow) (any, error)) *Worker {
	return must(c.node.Jobs().Workflow(c.ctx, "flow", o,
		func(_ context.Context, flow *Workflow) (any, error) { return handler(flow) }))
}

func (c *flowCase) untilPaused(job *Job) string {
	for {
		if info := must(job.Info(c.ctx)); strings.HasPrefix(info.Error, "paused") {
			return info.Error
		}
		time.Sleep(time.Millisecond)
	}
}

func TestAWorkersPolicyRecordsFailuresAndACancelEndsAHungStep(t *testing.T) {
	c, began, release := newFlowCase(t), make(chan *StepError, 1), make(chan struct{})
	defer close(release)
	policy := StepPolicy{AttemptsMax: 1, CancelGrace: time.Millisecond}
	c.serveWith(JobWorkerOptions{StepPolicy: &policy}, func(flow *Workflow) (any, error) {
		_, err := StepWith(flow, "slow", func(ctx context.Context) (int, error) { <-release; return 0, ctx.Err() },
			StepOptions[int]{Policy: StepPolicy{AttemptsMax: 1, Timeout: time.Millisecond}})
		var failed *StepError
		errors.As(err, &failed)
		return Step(flow, "hang", func() (int, error) { began <- failed; <-release; return 0, nil }, nil)
	})
	job := c.submit("flow")
	wantEqual(t, (<-began).TimedOut, true)
	must(job.Cancel(c.ctx))
	wantCode(t, job.Result(c.ctx, nil), ErrCancelled)
}

func TestAValueThatDoesNotFitPausesAndTerminateEndsTheRun(t *testing.T) {
	c := newFlowCase(t)
	c.serveWith(JobWorkerOptions{OnError: "pause"}, func(flow *Workflow) (any, error) {
		return ChildWith[int](flow, "echo", "text")
	})
	job := c.submit("flow")
	wantPart(t, c.untilPaused(job), "unexpected error")
	wantEqual(t, must(job.Terminate(c.ctx, "stuck")), true)
	wantPart(t, wantCode(t, job.Result(c.ctx, nil), ErrCancelled).Message, "it was terminated: stuck")
}

func TestASubmitWithAnActiveIDSignalsTheUnfinishedJob(t *testing.T) {
	c := newFlowCase(t)
	c.serveWith(JobWorkerOptions{}, func(flow *Workflow) (any, error) {
		c.note(fmt.Sprint(must(flow.UUID()), must(flow.Now()), must(flow.Random())))
		var items [2]string
		for i := range items {
			if err := flow.Wait("add", 0, &items[i]); err != nil {
				return nil, err
			}
		}
		return items, flow.CloseSignals()
	})
	add := func(item string) *Job {
		return must(c.node.Jobs().SubmitWith(c.ctx, "flow", nil, SubmitOptions{ActiveID: "ada", Signal: &Signal{"add", item}}))
	}
	job := add("tea")
	for c.untilWaiting(job, "add"); must(job.Info(c.ctx)).State != "delayed"; {
		time.Sleep(time.Millisecond)
	}
	wantEqual(t, add("jam").ID, job.ID)
	c.wantResult(job, `["tea","jam"]`)
	wantEqual(t, c.noted()[1], c.noted()[0])
	wantEqual(t, errors.Is(job.Signal(c.ctx, "add", nil), ReasonSignalsClosed), true)
}
