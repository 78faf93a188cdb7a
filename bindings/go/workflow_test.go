package aspen

import (
	"context"
	"regexp"
	"sync/atomic"
	"testing"
)

func sumFlow(_ context.Context, flow *Workflow) (any, error) {
	var first, doubled int
	if !flow.Payload.JSON {
		if err := flow.Wait("first", 0, &first); err != nil {
			return nil, err
		}
		return nil, flow.ContinueAsNew(first)
	}
	one := ParallelStep[int]{Run: func() (int, error) { return 1, nil }}
	parts, err := Parallel(flow, map[string]ParallelStep[int]{"a": one, "b": one})
	if err == nil {
		err = flow.Payload.Decode(&first)
	}
	if err == nil {
		err = flow.Child("double", first, &doubled)
	}
	if err != nil {
		return nil, err
	}
	isNew, err := flow.Version("new")
	return []any{parts["a"] + parts["b"] + doubled, isNew}, err
}

func TestWorkflowHasParallelStepsChildrenSignalsVersionsAndNewRuns(t *testing.T) {
	everywhere(t, func(t *testing.T, client, host *Node) {
		ctx := background(t)
		must(host.Jobs().Workflow(ctx, "sum", JobWorkerOptions{OnChange: PauseOnChange}, sumFlow))
		must(host.Jobs().Worker(ctx, "double", JobWorkerOptions{}, func(_ context.Context, job *JobAttempt) (any, error) {
			var number int
			err := job.Payload.Decode(&number)
			return 2 * number, err
		}))
		job := must(client.Jobs().Submit(ctx, "sum", []byte("start")))
		wantEqual(t, job.Signal(ctx, "first", 20), nil)
		var result []any
		wantEqual(t, job.Result(ctx, &result), nil)
		wantEqual(t, result, []any{42.0, true})
		history := must(job.History(ctx))
		wantEqual(t, history[len(history)-1].Kind, "version")
	})
}

func TestAJobThatWaitsForItsOwnFullWorkerFails(t *testing.T) {
	everywhere(t, func(t *testing.T, client, host *Node) {
		ctx := background(t)
		var started atomic.Bool
		must(host.Jobs().Worker(ctx, "tree", JobWorkerOptions{}, func(ctx context.Context, _ *JobAttempt) (any, error) {
			if started.Swap(true) {
				return nil, nil
			}
			return nil, must(host.Jobs().Submit(ctx, "tree", nil)).Result(ctx, nil)
		}))
		once := SubmitOptions{JobOptions: JobOptions{AttemptsMax: 1}}
		err := must(client.Jobs().SubmitWith(ctx, "tree", nil, once)).Result(ctx, nil)
		wantCode(t, err, ErrRemote)
		wantEqual(t, regexp.MustCompile(`tree/\d+ cannot start`).MatchString(err.Error()), true)
	})
}
