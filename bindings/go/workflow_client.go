//go:build cgo

package aspen

import (
	"context"
	"strings"
)

// Find returns the retained job of a kind that was submitted with dedupID, or nil.
func (j *Jobs) Find(ctx context.Context, kind, dedupID string) (*Job, error) {
	found, err := apiJobsLookup(ctx, j.node, kind, dedupID)
	if len(found) == 0 {
		return nil, err
	}
	return j.Get(found[0].id), nil
}

// Signal sends a workflow a value of up to 64 KiB, which is kept until it waits for name. Errors: ErrInvalidArgument
// with ReasonSignalsClosed, if it has ended or has closed its signals.
func (j *Job) Signal(ctx context.Context, name string, value any) error {
	body, err := encodeJobValue(value)
	if err != nil {
		return err
	}
	return apiJobsSignal(ctx, j.node, j.ID, name, body.Data, body.JSON)
}

// Request sends a signal, waits for its handler, and stores the handler's result as Body.Decode does; a nil into discards
// it. After ctx has ended, the handler may still run. Errors: those of Signal, ErrRemote if the signal is refused,
// ErrCancelled if the job ends without an answer.
func (j *Job) Request(ctx context.Context, name string, value, into any) error {
	body, err := encodeJobValue(value)
	if err != nil {
		return err
	}
	answer, err := apiJobsSendRequest(asWaiter(ctx), j.node, j.ID, name, body.Data, body.JSON)
	if err != nil || into == nil {
		return err
	}
	return Body{answer.data, answer.json}.Decode(into)
}

// History returns the steps, signals, sleeps, children and attempts of the job's current run, oldest first.
func (j *Job) History(ctx context.Context) ([]JobEvent, error) {
	events, err := apiJobsHistory(ctx, j.node, j.ID)
	return convertAll(events, toJobEvent), err
}

// Waits returns up to 64 things that a workflow waits for.
func (j *Job) Waits(ctx context.Context) ([]JobWait, error) {
	waits, err := apiJobsWaits(ctx, j.node, j.ID)
	return convertAll(waits, toJobWait), err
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
