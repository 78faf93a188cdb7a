//go:build cgo

package aspen

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
)

// runRules come from the worker's options, or else from the run's defaults.
type runRules struct {
	losses          lossCheck
	skipsBadSignals bool
	readsStacks     bool
}

const (
	unknownBranch = 0
	rootBranch    = 1
	payloadCause  = 1<<32 - 1
)

// A workflowRun performs the engine's actions for one attempt of a workflow; see docs/reference/workflow-protocol.md.
type workflowRun struct {
	attempt   *JobAttempt
	abandoned *atomic.Int32 // the worker's steps that were stopped and have not returned
	runRules
	left chan struct{}

	mu       sync.Mutex
	changed  sync.Cond       // of live or parked
	ctx      context.Context // the parent of the steps' contexts
	commands []*command      // by number, from 1
	outcomes uint64
	tries    map[*stepTry]bool // that are running
	branches uint32
	current  *Workflow // the branch that was resumed last
	live     int       // branches that have not returned
	parked   map[*waiter]bool
	ready    []*waiter
	stopped  error  // what all calls return once the function has ended, or while it is unwound
	failure  error  // of the attempt, in place of the handler's own outcome
	repeated *crash // the last one that a call repeated

	handlers   signalHandlers
	conditions []*command // that calls wait for, the oldest first
	checked    int        // conditions that were found false since the last outcome
}

// runWorkflow calls handler as the first branch, and returns when the engine says to leave.
func runWorkflow(ctx context.Context, attempt *JobAttempt, abandoned *atomic.Int32, rules runRules,
	handler func(context.Context, *Workflow) (any, error)) (result any, err error) {
	r := &workflowRun{attempt: attempt, abandoned: abandoned, runRules: rules, left: make(chan struct{}), ctx: ctx,
		tries: map[*stepTry]bool{}, branches: rootBranch, live: 1, parked: map[*waiter]bool{}}
	root := &Workflow{JobAttempt: attempt, run: r, branch: rootBranch}
	r.changed.L, r.current = &r.mu, root
	go r.drive()
	r.guard(func() error {
		value, err := handler(ctx, root)
		if err == nil {
			err = root.drainHandlers()
		}
		if err == nil {
			result, err = encodeJobValue(value)
		}
		return err
	}, func(own error) {
		r.mu.Lock()
		r.end(own)
		r.exited()
		r.mu.Unlock()
		<-r.left
		if err = r.failure; err == nil {
			err = own
		}
		if crashed, ok := err.(*crash); ok {
			attempt.trace = crashed.trace
			crashed.repeat()
		}
	})
	return result, err
}

// end reports the outcome of the function or of a compensation, unless it was unwound. Requires: the mutex.
func (r *workflowRun) end(err error) {
	if r.stopped != nil {
		return
	}
	r.stopped = ErrSuspended
	if err != nil {
		r.failure = err
	}
	_ = apiJobsWorkerEnd(r.attempt.handle, r.attempt.token, err != nil, r.causeOf(err))
	for call := range r.parked {
		if call.overlaps { // it may be inside a step, for which the engine waits
			r.wake(call)
		}
	}
}

// causeOf is the number of the command whose error is in err, or 0. A value that does not fit its type is taken to be
// the last command's, or else the payload.
func (r *workflowRun) causeOf(err error) uint64 {
	cause, last := &command{}, &command{number: payloadCause}
	for _, c := range r.commands {
		if err != nil && c.err != nil && c.ended > cause.ended && wraps(err, c.err) {
			cause = c
		}
		if c.err == nil && c.ended > last.ended {
			last = c
		}
	}
	if cause.number == 0 && isMisfit(err) {
		return last.number
	}
	return cause.number
}

func isMisfit(err error) bool {
	defer func() { _ = recover() }() // an error's methods can panic
	return isPermanentPayload(err)
}

func (r *workflowRun) drive() {
	defer close(r.left)
	r.mu.Lock()
	defer r.mu.Unlock()
	for {
		r.settle()
		r.mu.Unlock()
		// Not the handler's context: a step that has run must be recorded even after a cancellation.
		actions, err := apiJobsWorkerTurn(context.Background(), r.attempt.handle, r.attempt.token)
		r.mu.Lock()
		if err != nil {
			r.failure = err
			r.leave(err)
			return
		}
		for _, action := range actions {
			if action.kind == apiJobsActionKindLeave {
				r.leave(ErrSuspended)
				return
			}
			r.act(r.commands[action.command-1], action)
		}
	}
}

func (r *workflowRun) leave(reason error) {
	for try := range r.tries {
		try.stop()
	}
	r.unwind(reason)
}

func (r *workflowRun) act(c *command, action apiJobsAction) {
	switch {
	case action.kind == apiJobsActionKindRun:
		r.begin(c, action)
	case action.kind == apiJobsActionKindStop:
		if r.tries[c.lastTry] {
			c.lastTry.stop()
		}
	case action.kind == apiJobsActionKindCompensate:
		r.compensate(c, action)
	case c.ended != 0 || r.refuses(c, action):
	default:
		c.isRequest = action.number != 0
		r.deliver(c, outcomeOf(c, action))
		if crashed, ok := c.err.(*crash); ok && c.held { // nothing may ever wait for its handle
			r.end(crashed)
		}
	}
}

func outcomeOf(c *command, action apiJobsAction) outcome {
	switch action.kind {
	case apiJobsActionKindValue:
		return outcome{value: Body{action.data, action.json}}
	case apiJobsActionKindSkipped:
		return outcome{value: Body{[]byte("null"), true}, skipped: true}
	case apiJobsActionKindRaise:
		return outcome{err: c.lastTry.err}
	case apiJobsActionKindStepError:
		cause := (&Error{Code: ErrRemote, Message: action.text}).explain()
		return outcome{err: &StepError{c.name, action.text, string(action.data), cause.Type, cause.TimedOut}}
	}
	err := localError(Code(action.status), "")
	err.Message, err.RemoteStack, _ = strings.Cut(action.text, stackHeading)
	if err.Code.info().maybeApplied {
		err.Applied = AppliedMaybe
	}
	return outcome{err: err.explain()}
}

// refuses hands back a signal that does not have the declared type.
func (r *workflowRun) refuses(c *command, action apiJobsAction) bool {
	if c.accept == nil || !r.skipsBadSignals || action.kind != apiJobsActionKindValue {
		return false
	}
	// The type may decode itself, so this is the program's code.
	verdict := make(chan error, 1)
	r.mu.Unlock()
	go r.guard(func() error { return c.accept(Body{action.data, action.json}) }, func(err error) { verdict <- err })
	err := <-verdict
	r.mu.Lock()
	if crashed, ok := err.(*crash); ok {
		r.end(crashed)
	} else if err != nil {
		r.change(c, apiJobsChangeRefuse, err.Error())
	}
	return err != nil
}

func (r *workflowRun) compensate(c *command, action apiJobsAction) {
	r.unwind(ErrSuspended)
	r.stopped, r.handlers = nil, signalHandlers{}
	ctx := withStep(r.ctx, action)
	r.spawn(func(*Workflow) error { return c.compensate(ctx, Body{action.data, action.json}) }, r.end)
}

func compensation[T any](compensate func(context.Context, T) error,
	decode func(Body) (T, error)) func(context.Context, Body) error {
	if compensate == nil {
		return nil
	}
	return func(ctx context.Context, body Body) error {
		value, err := decode(body)
		if err != nil {
			return err
		}
		return compensate(ctx, value)
	}
}
