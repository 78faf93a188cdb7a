//go:build cgo

package aspen

import (
	"context"
	"strings"
	"sync"
	"time"
)

// A ChangePolicy says what a workflow does with a run whose recorded steps do not fit its code.
type ChangePolicy int

// The values of JobWorkerOptions.OnChange.
const (
	DefaultOnChange ChangePolicy = iota // PauseOnChange in an App, and RunOnChange in Jobs.Workflow
	PauseOnChange                       // the run pauses, and its error says why
	RunOnChange                         // the new steps run
)

// A JobEvent is an entry of a job's history.
type JobEvent struct {
	Time    time.Time
	Attempt uint32 // 0 for a signal or a child's outcome that has not been received
	Kind    string // attempt, failure, step, compensation, sleep, version, wait, signal, timeout, child, result or error
	Name    string // of the step, version or signal, or the child's id
	Value   Body   // of a failure or an error, its text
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

type jobWaiterKey struct{}

// A jobWaiter is in a handler's context, so that the engine knows who waits for a job.
type jobWaiter struct {
	node   *Node
	prefix string // of the ids of its kind
	handle *apiJobsWorker
	token  uint64
}

func (j *Job) await(ctx context.Context) (apiJobsValue, error) {
	if w, ok := ctx.Value(jobWaiterKey{}).(jobWaiter); ok && w.node.storeHandle == j.node.storeHandle && strings.HasPrefix(j.ID, w.prefix) {
		return apiJobsWorkerResult(ctx, w.handle, w.token, j.ID)
	}
	return apiJobsResult(ctx, j.node, j.ID)
}

func storeReceived(step apiJobsStep, err error, into any) error {
	if _, err = unlessStopped(step, err); err != nil || step.skipped || into == nil {
		return err
	}
	return decodeStep(Body{step.data, step.json}, into)
}

// Wait stores the value of the next signal name, as Body.Decode does; a nil into discards it. Until there is one it
// returns ErrSuspended, like Sleep. After timeout, unless that is 0, it returns ErrDeadlineExceeded.
func (w *Workflow) Wait(name string, timeout time.Duration, into any) error {
	step, err := apiJobsWorkerWait(context.Background(), w.handle, w.token, name, timeout)
	return storeReceived(step, err, into)
}

// Start submits a child job, once, and returns its id. The child is cancelled if this workflow ends first.
func (w *Workflow) Start(kind string, payload any, options ...JobOptions) (string, error) {
	body, err := encodeJobValue(payload)
	if err != nil {
		return "", err
	}
	o := lastOrZero(options)
	step, err := unlessStopped(apiJobsWorkerStart(context.Background(), w.handle, w.token, kind, body.Data, body.JSON,
		int64(o.Priority), o.Tags, o.AttemptsMax, o.Backoff, o.AttemptTimeout, o.Retention))
	return string(step.data), err
}

// Join stores the result of a child, as Wait stores a signal. Errors: ErrRemote if it failed or was cancelled.
func (w *Workflow) Join(child string, into any) error {
	step, err := apiJobsWorkerJoin(context.Background(), w.handle, w.token, child)
	return storeReceived(step, err, into)
}

// Child starts a child job and joins it.
func (w *Workflow) Child(kind string, payload, into any, options ...JobOptions) error {
	child, err := w.Start(kind, payload, options...)
	if err != nil {
		return err
	}
	return w.Join(child, into)
}

// Version returns false for runs that passed this point before the code had this call, and true for all others.
func (w *Workflow) Version(name string) (bool, error) {
	step, err := unlessStopped(apiJobsWorkerVersion(context.Background(), w.handle, w.token, name))
	return step.recorded, err
}

// Renamed lets the following steps name use what was recorded under the name former.
func (w *Workflow) Renamed(former, name string) {
	_ = apiJobsWorkerRenamed(w.handle, w.token, former, name)
}

// ContinueAsNew starts the workflow again, under its id, with payload and no steps. Unreceived signals stay. It
// returns ErrSuspended or another error, which the handler must return.
func (w *Workflow) ContinueAsNew(payload any) error {
	body, err := encodeJobValue(payload)
	if err == nil {
		_, err = apiJobsWorkerContinueAsNew(context.Background(), w.handle, w.token, body.Data, body.JSON)
	}
	if err == nil {
		err = ErrSuspended
	}
	return err
}

// A ParallelStep is a step of Parallel.
type ParallelStep[T any] struct {
	Run        func() (T, error)
	Compensate func(T) error
}

// Parallel runs steps, each on a goroutine, and returns their values by name. Once all have ended, it returns the
// error of the first name that has one, or repeats a panic.
func Parallel[T any](flow *Workflow, steps map[string]ParallelStep[T]) (map[string]T, error) {
	var (
		running  sync.WaitGroup
		mutex    sync.Mutex
		failed   string
		failure  error
		panicked any
	)
	values := make(map[string]T, len(steps))
	for name, step := range steps {
		running.Add(1)
		go func(name string, step ParallelStep[T]) {
			var value T
			err := ErrSuspended // if it exits the goroutine
			defer running.Done()
			defer func() {
				mutex.Lock()
				defer mutex.Unlock()
				if cause := recover(); cause != nil {
					panicked = cause
				} else if err == nil {
					values[name] = value
				} else if failure == nil || name < failed {
					failed, failure = name, err
				}
			}()
			value, err = Step(flow, name, step.Run, step.Compensate)
		}(name, step)
	}
	running.Wait()
	if panicked != nil {
		panic(panicked)
	}
	return values, failure
}
