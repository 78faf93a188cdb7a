//go:build cgo

package aspen

import (
	"context"
	"strings"
	"time"
)

// A JobEvent is an entry of a job's history.
type JobEvent struct {
	Time    time.Time
	Attempt uint32 // 0 for a signal or a child's outcome that has not been received
	// Kind is attempt, failure, step, retry, compensation, sleep, version, wait, signal, timeout, child, call, send,
	// result or error.
	Kind  string
	Name  string // of the step, version or signal, or the child's id
	Value Body   // of a failure, a retry or an error, its text
}

// A JobWait is something that a workflow waits for.
type JobWait struct {
	Kind  string    // signal, sleep, child, call or retry
	Name  string    // of the signal or the step, the child's id, or the actor and its method
	Until time.Time // its deadline or the time of the next try; zero without one
}

// Find returns the retained job of a kind that was submitted with dedupID, or nil.
func (j *Jobs) Find(ctx context.Context, kind, dedupID string) (*Job, error) {
	found, err := apiJobsLookup(ctx, j.node, kind, dedupID)
	if len(found) == 0 {
		return nil, err
	}
	return j.Get(found[0].id), nil
}

// Signal sends a workflow a value of up to 64 KiB, which is kept until it waits for name. Errors: ErrInvalidArgument
// if it has ended.
func (j *Job) Signal(ctx context.Context, name string, value any) error {
	body, err := encodeJobValue(value)
	if err != nil {
		return err
	}
	return apiJobsSignal(ctx, j.node, j.ID, name, body.Data, body.JSON)
}

// History returns the steps, signals, sleeps, children and attempts of the job's current run, oldest first.
func (j *Job) History(ctx context.Context) ([]JobEvent, error) {
	events, err := apiJobsHistory(ctx, j.node, j.ID)
	return convertAll(events, func(e apiJobsEvent) JobEvent {
		return JobEvent{jobTime(e.timeMs), e.attempt, e.kind, e.name, Body{e.data, e.json}}
	}), err
}

// Waits returns up to 64 things that a workflow waits for.
func (j *Job) Waits(ctx context.Context) ([]JobWait, error) {
	waits, err := apiJobsWaits(ctx, j.node, j.ID)
	return convertAll(waits, func(w apiJobsWait) JobWait { return JobWait{w.kind, w.name, jobTime(w.untilMs)} }), err
}

// Get reports whether a workflow has published the value name with Workflow.Set, and stores it as Body.Decode does; a
// nil into discards it. It needs no worker.
func (j *Job) Get(ctx context.Context, name string, into any) (bool, error) {
	if name == "" {
		return false, localError(ErrInvalidArgument, "the value's name is empty")
	}
	values, err := apiJobsValues(ctx, j.node, j.ID, name)
	if len(values) == 0 || into == nil {
		return len(values) > 0, err
	}
	return true, Body{values[0].data, values[0].json}.Decode(into)
}

type jobWaiterKey struct{}

// A jobWaiter is in a handler's context, so that the engine knows who waits for a job.
type jobWaiter struct {
	node   *Node
	prefix string // of the ids of its kind
	handle *apiJobsWorker
	token  uint64
}

func (j *Job) await(ctx context.Context) (apiJobsValue, error) {
	if w, ok := ctx.Value(jobWaiterKey{}).(jobWaiter); ok && w.node.storeHandle == j.node.storeHandle &&
		strings.HasPrefix(j.ID, w.prefix) {
		return apiJobsWorkerResult(asWaiter(ctx), w.handle, w.token, j.ID)
	}
	return apiJobsResult(asWaiter(ctx), j.node, j.ID)
}
