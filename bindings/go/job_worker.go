//go:build cgo

package aspen

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// ErrSuspended means that a workflow waits, is paused, was cancelled, or has replayed its steps to compensate them.
// Its handler must return.
var ErrSuspended = errors.New("the workflow stops here")

// A PermanentError returned by a job's handler fails the job without further attempts.
type PermanentError struct{ Err error }

func (e *PermanentError) Error() string { return e.Err.Error() }
func (e *PermanentError) Unwrap() error { return e.Err }

// JobWorkerOptions are the options of a worker. The zero value runs one job at a time.
type JobWorkerOptions struct {
	Concurrency uint32
	Lease       time.Duration // if this process dies, its jobs are retried after so long: 10 s by default
	Tags        []string      // in addition to the node's
	// OnChange says what a workflow does with a run whose recorded steps do not fit its code.
	OnChange ChangePolicy
	// ReplayChecks says what a replay compares under PauseOnChange: "names", "all" or "deep". Empty: as the
	// defaults say.
	ReplayChecks string
	// LossyValues says what happens to a step's value that would not come back as it is: "warn" or "refuse". Empty: as
	// the defaults say.
	LossyValues string
	// BadSignals says what a wait does with a signal of another type: "raise" or "skip". Empty: as the defaults say.
	BadSignals string
	// StepPolicy is that of a workflow's steps without one. Nil: as the defaults say. A pointer to the zero value gives
	// them no policy.
	StepPolicy *StepPolicy
	// OnError says what follows an unexpected error of a workflow's handler: "compensate" or "pause". Empty: as the
	// defaults say.
	OnError string
	// RetryFor is stored with the kind. A job without AttemptsMax is retried for so long.
	RetryFor time.Duration
	// FailedRetention is stored with the kind. A failed job is kept for at least so long.
	FailedRetention time.Duration
}

// A JobAttempt is the attempt that a handler is running.
type JobAttempt struct {
	ID      string
	Payload Body
	Attempt uint32            // from 1
	Tick    time.Time         // for which a schedule submitted the job
	Headers map[string]string // those that the job was submitted with

	handle   *apiJobsWorker
	token    uint64
	ordered  bool   // false for a workflow's run that an earlier release began
	defaults string // the release of a workflow's run
	trace    string // of a panic that a workflow repeats, where it first occurred
}

// Progress reports progress from 0 to 100, without waiting.
func (a *JobAttempt) Progress(percent uint32, note string) {
	_ = apiJobsWorkerProgress(a.handle, a.token, percent, note)
}

// Log appends lines to the job's log, without waiting.
func (a *JobAttempt) Log(text string) { _ = apiJobsWorkerLog(a.handle, a.token, text) }

// Worker starts calling handler, whose value is the job's result. An error or a panic fails the attempt. The worker
// outlives ctx. A handler's context ends when the job is cancelled, times out or is handed back, or the worker
// loses its lease.
func (j *Jobs) Worker(ctx context.Context, kind string, o JobWorkerOptions,
	handler func(context.Context, *JobAttempt) (any, error)) (*Worker, error) {
	if handler == nil {
		return nil, localError(ErrInvalidArgument, "the handler is nil")
	}
	return j.work(ctx, kind, o, false, "", handler)
}

// Workflow is like Worker, for a handler whose steps are recorded.
func (j *Jobs) Workflow(ctx context.Context, kind string, o JobWorkerOptions,
	handler func(context.Context, *Workflow) (any, error)) (*Worker, error) {
	return j.workflow(ctx, kind, o, "", handler)
}

// workflow gives new runs the defaults of release, or the node's if release is empty.
func (j *Jobs) workflow(ctx context.Context, kind string, o JobWorkerOptions, release string,
	handler func(context.Context, *Workflow) (any, error)) (*Worker, error) {
	if handler == nil {
		return nil, localError(ErrInvalidArgument, "the handler is nil")
	}
	if err := checkChoice("BadSignals", o.BadSignals, optionValues["bad_signals"]); err != nil {
		return nil, err
	}
	var abandoned atomic.Int32
	return j.work(ctx, kind, o, true, release, func(ctx context.Context, attempt *JobAttempt) (any, error) {
		losses := newLossCheck("workflow kind "+kind, o.LossyValues, attempt.defaults)
		if losses.isPartial && !attempt.ordered {
			losses.refuses = false // release 0.3 let a run of 0.2 finish
		}
		defaults := defaultsOf(attempt.defaults)
		skips := statedOr(o.BadSignals, defaults.badSignals) == "skip"
		return runWorkflow(ctx, attempt, &abandoned, runRules{losses, skips, defaults.races == "inferred"}, handler)
	})
}

type jobHandler func(ctx context.Context, attempt *JobAttempt) (any, error)

func (j *Jobs) work(ctx context.Context, kind string, o JobWorkerOptions, workflow bool, release string,
	run jobHandler) (*Worker, error) {
	if err := checkLossyValues(o.LossyValues); err != nil {
		return nil, err
	}
	own := apiJobsWorkOptions{
		workflow:     workflow,
		turns:        workflow,
		strict:       o.OnChange == PauseOnChange,
		lenient:      o.OnChange == RunOnChange,
		replayAlways: workflow && os.Getenv("ASPEN_REPLAY_ALWAYS") == "1",
		replayChecks: o.ReplayChecks,
		defaults:     release,
		onError:      o.OnError,
	}
	if p := o.StepPolicy; p != nil && *p == (StepPolicy{}) {
		own.stepPolicy = "none"
	} else if p != nil {
		own.stepAttemptsMax, own.stepBackoff = p.AttemptsMax, p.Backoff
		own.stepTimeout, own.stepCancelGrace = p.Timeout, p.CancelGrace
	}
	handle, err := apiJobsWork(ctx, j.node, kind, o, own)
	if err != nil {
		return nil, err
	}
	running, stop := context.WithCancel(context.Background())
	var cancels sync.Map // by token
	var failures failureLog
	run = j.node.interceptJobs(kind, run)
	go func() {
		defer stop()
		defer handle.close()
		receive("the worker of job kind "+kind, handle, apiJobsWorkerNext, func(request apiJobsRequest) {
			if request.cancel {
				if cancel, ok := cancels.Load(request.token); ok {
					cancel.(context.CancelFunc)()
				}
				return
			}
			waiter := jobWaiter{j.node, kind + "/", handle, request.token}
			ctx, cancel := context.WithCancel(context.WithValue(running, jobWaiterKey{}, waiter))
			cancels.Store(request.token, cancel)
			go func() {
				defer cancel()
				defer cancels.Delete(request.token)
				answerJob(inHandler(ctx, request.handler), handle, request, run, &failures)
			}()
		})
	}()
	return &Worker{handle, running.Done()}, nil
}

func answerJob(ctx context.Context, handle *apiJobsWorker, r apiJobsRequest, run jobHandler, failures *failureLog) {
	var permanent *PermanentError
	quiet := false
	attempt := &JobAttempt{ID: r.id, Payload: Body{r.payload, r.json}, Attempt: r.attempt, Tick: apiTime(r.tickMs),
		Headers: r.headers, handle: handle, token: r.token, ordered: r.ordered}
	if r.namesRelease {
		attempt.defaults = r.defaults
	}
	containWithStack(func() error {
		result, err := run(ctx, attempt)
		var body Body
		if err == nil {
			body, err = encodeJobValue(result)
		}
		if err != nil {
			quiet = errors.Is(err, ErrSuspended) || errors.Is(err, ErrShutdown)
			if !errors.As(err, &permanent) && isPermanentPayload(err) {
				permanent = &PermanentError{err}
			}
			return err
		}
		return apiJobsWorkerSucceed(handle, r.token, body.Data, body.JSON)
	}, func(reason, stack string) {
		if attempt.trace != "" {
			stack = attempt.trace
		}
		if !quiet && ctx.Err() == nil {
			failures.report(fmt.Sprintf("attempt %d of job %s", r.attempt, r.id), stack)
		}
		_ = apiJobsWorkerFailTraced(handle, r.token, reason, stack, false, permanent != nil)
	})
}
