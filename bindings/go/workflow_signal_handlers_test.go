//go:build cgo

package aspen

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"
)

// cartFlow collects items until one is "last". Its payload is the items of the run before.
func cartFlow(flow *Workflow) (any, error) {
	var items []string
	hasLast := false
	if err := flow.Payload.Decode(&items); err != nil {
		return nil, err
	}
	_ = On(flow, "add", func(flow *Workflow, item string) (int, error) {
		switch item {
		case "bug":
			panic("no region")
		case "junk":
			return 0, &PermanentError{errors.New("no junk")}
		}
		_, err := Step(flow, "check", func() (any, error) {
			if item == "sold out" {
				return nil, &PermanentError{errors.New("none is left")}
			}
			return nil, nil
		}, nil)
		if err == nil {
			items, hasLast = append(items, item), hasLast || item == "last"
		}
		return len(items), err
	})
	_ = On(flow, "again", func(flow *Workflow, _ any) (any, error) { return nil, flow.ContinueAsNew(&items) })
	_, err := flow.Condition(func() bool { return hasLast }, 0)
	return &items, err
}

func inBothModesOf(t *testing.T, release string, test func(*testing.T, *flowCase)) {
	t.Setenv("ASPEN_DEFAULTS", release)
	inBothModes(t, test)
}

func TestWorkflowRequestsGetTheirOwnResultsOrRefusals(t *testing.T) {
	inBothModesOf(t, "0.5", func(t *testing.T, c *flowCase) {
		job, places := c.start(cartFlow), make([]int, 12)
		wantFailure(t, job.Request(c.ctx, "add", "junk", nil), ErrRemote, "no junk")
		wantFailure(t, job.Request(c.ctx, "add", "sold out", nil), ErrRemote, "none is left")
		wantFailure(t, job.Request(c.ctx, "add", 7, nil), ErrRemote, "string")
		var requests sync.WaitGroup
		for i := range places {
			requests.Add(1)
			go func(i int) {
				defer requests.Done()
				if err := job.Request(c.ctx, "add", fmt.Sprint(i), &places[i]); err != nil {
					t.Error(err)
				}
			}(i)
		}
		requests.Wait()
		wantEqual(t, job.Signal(c.ctx, "add", "last"), nil)
		var items []string
		wantEqual(t, job.Result(c.ctx, &items), nil)
		for i, place := range places {
			wantEqual(t, items[place-1], fmt.Sprint(i))
		}
	})
}

func TestWorkflowPausesAtAHandlersPanic(t *testing.T) {
	c := newFlowCase(t)
	job := c.start(cartFlow)
	wantEqual(t, job.Signal(c.ctx, "add", "bug"), nil)
	wantPart(t, c.untilPaused(job), "the handler of the signal add has failed: panic: no region")
}

func TestWorkflowLosesNoSignalAtItsEndOrAtANewRun(t *testing.T) {
	inBothModesOf(t, "0.5", func(t *testing.T, c *flowCase) {
		job := c.submit("flow")
		for _, item := range []string{"a", "b", "last", "c", "d"} {
			if wantEqual(t, job.Signal(c.ctx, "add", item), nil); item == "a" {
				wantEqual(t, job.Signal(c.ctx, "again", nil), nil)
			}
		}
		c.serve("flow", PauseOnChange, cartFlow)
		c.wantResult(job, `["a","b","last","c","d"]`)
	})
}

func TestWorkflowConditionsTimeOutAndSeeOtherBranches(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *flowCase) {
		c.wantResult(c.start(func(flow *Workflow) (any, error) {
			ignore := func(*Workflow, any) (any, error) { return nil, nil }
			refused := On(flow, "n", ignore) == nil && errors.Is(On(flow, "n", ignore), ErrInvalidArgument)
			late, _ := flow.Condition(func() bool { return false }, time.Millisecond)
			timer := flow.Timer(time.Millisecond)
			second := Spawn(flow, func(flow *Workflow) (bool, error) { return flow.Condition(timer.Done, 0) })
			met, err := flow.Condition(second.Done, time.Hour)
			return []bool{refused, late, met}, err
		}), `[true,false,true]`)
	})
}

func TestWorkflowReportsABranchThatFailsUnnoticed(t *testing.T) {
	for _, row := range []struct {
		release        string
		awaits, pauses bool
	}{{"0.4", false, false}, {"0.5", false, true}, {"0.5", true, false}} {
		t.Setenv("ASPEN_DEFAULTS", row.release)
		c := newFlowCase(t)
		job := c.start(func(flow *Workflow) (any, error) {
			failed := Spawn(flow, func(*Workflow) (any, error) { return nil, errors.New("no region") })
			cancelled := Spawn(flow, func(flow *Workflow) (any, error) { return nil, flow.Sleep(time.Hour) })
			cancelled.Cancel()
			err := flow.Wait("go", 0, nil)
			if failed.Cancel(); row.awaits {
				_, _ = failed.Result()
			}
			return "done", err
		})
		until(t, "the report", func() bool { return len(must(job.Logs(c.ctx, 0))) > 0 })
		wantPart(t, must(job.Logs(c.ctx, 0))[0].Text, "no region")
		wantEqual(t, job.Signal(c.ctx, "go", nil), nil)
		if row.pauses {
			wantPart(t, c.untilPaused(job), "a branch has failed, and nothing has awaited it: no region")
		} else {
			c.wantResult(job, `"done"`)
		}
	}
}
