//go:build cgo

package aspen

import (
	"context"
	"fmt"
	"time"
)

const liveBranchesMax = 10_000 // of one attempt

// A Handle is a step, a child, a signal, a timer or a branch that a workflow has started without waiting for it. Any
// branch of that attempt may use it.
//
// A panic in a branch, or in the function of a step without a policy, fails the attempt at once.
type Handle[T any] struct {
	flow    *Workflow
	command *command
	decode  func(Body) (T, error)
}

// An AnyHandle is a *Handle of any type.
type AnyHandle interface {
	Done() bool
	Cancel()
	held() (*workflowRun, *command)
}

func hold[T any](flow *Workflow, c *command, decode func(Body) (T, error)) *Handle[T] {
	c.held = true
	_ = flow.post(c) // the handle has the error
	return &Handle[T]{flow, c, decode}
}

// StepOf starts a step as StepWith does, and does not wait for it.
func StepOf[T any](flow *Workflow, name string, run func(context.Context) (T, error), options ...StepOptions[T]) *Handle[T] {
	return hold(flow, stepCommand(flow, name, run, lastOrZero(options), flow.callerPlace()), decodeRecorded[T])
}

// ChildOf starts a child as ChildWith does, and does not wait for it.
func ChildOf[T any](flow *Workflow, kind string, payload any, options ...ChildOptions[T]) *Handle[T] {
	return hold(flow, typedChild(kind, payload, lastOrZero(options), flow.callerPlace()), decodeReceived[T])
}

// SignalOf begins to wait for the next signal name. One that does not fit T, as Decode checks it, is passed over.
func SignalOf[T any](flow *Workflow, name string) *Handle[T] {
	wait := &command{kind: apiJobsCommandWait, name: name, accept: checkSignal[T], place: flow.callerPlace()}
	return hold(flow, wait, decodeReceived[T])
}

func checkSignal[T any](body Body) error {
	_, err := decodeBody[T](body)
	return err
}

// Timer returns a handle that ends after duration.
func (w *Workflow) Timer(duration time.Duration) *Handle[struct{}] {
	return hold(w, sleepCommand(duration, w.callerPlace()), func(Body) (struct{}, error) { return struct{}{}, nil })
}

// Spawn starts a branch: a goroutine that calls run with its own Workflow. One branch runs at a time, until it waits,
// and their order is the same in every replay. So branches can share variables without locks, but must not wait for
// each other except through handles. Only steps run in parallel.
//
// The branch begins when its caller next waits. It is unwound with ErrSuspended if the handler returns first. An error
// that neither Result nor Select returns shows in the job's log. With the defaults of 0.5, it also pauses the run at
// its end. Errors: ErrLimitExceeded beyond 10,000 live branches.
func Spawn[T any](flow *Workflow, run func(branch *Workflow) (T, error)) *Handle[T] {
	var value T
	flow.run.mu.Lock()
	defer flow.run.mu.Unlock()
	c := flow.run.beginBranch(func(branch *Workflow) (err error) {
		value, err = run(branch)
		return err
	})
	return &Handle[T]{flow, c, func(Body) (T, error) { return value, nil }}
}

// beginBranch returns a command that ends with the branch. Requires: the mutex.
func (r *workflowRun) beginBranch(run func(*Workflow) error) *command {
	c := &command{}
	switch {
	case r.stopped != nil:
		r.deliver(c, outcome{err: r.stopped})
	case r.live > liveBranchesMax:
		r.deliver(c, outcome{err: localError(ErrLimitExceeded,
			fmt.Sprintf("a workflow has at most %d live branches; wait for some before you spawn more", liveBranchesMax))})
	default:
		c.branch = r.spawn(run, func(err error) { r.endBranch(c, err) })
		c.number, c.branch.received = uint64(c.branch.branch), r.current.received
	}
	return c
}

func (h *Handle[T]) held() (*workflowRun, *command) { return h.flow.run, h.command }

// Result waits for the handle, and returns its value or its error.
func (h *Handle[T]) Result() (T, error) {
	r, c := h.held()
	r.mu.Lock()
	var stopped error
	if c.ended == 0 {
		stopped = r.current.await([]*command{c}, 1)
	}
	r.observe(c)
	result := c.outcome
	r.mu.Unlock()
	if stopped != nil {
		result.err = stopped
	}
	return valueOf(result, h.decode)
}

// Done reports whether Result would return without waiting.
func (h *Handle[T]) Done() bool {
	r, c := h.held()
	r.mu.Lock()
	defer r.mu.Unlock()
	return c.ended != 0
}

// Cancel asks a step or a child to stop, and ends a timer or the wait for a signal with ErrCancelled. For a branch it
// cancels what the branch waits for, now and later, until one of those waits has returned an error. Cancel does not wait.
func (h *Handle[T]) Cancel() {
	r, c := h.held()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cancel(c)
}

// Select waits for the handle that ends first, and returns its index and its error. The handle's Result has the value.
// The index is -1 if none has ended, as with ErrSuspended.
//
// The other waits are withdrawn until they are awaited or selected again, so they take no signal. A timer keeps its
// deadline, so it can bound a loop of selects. Children and branches go on. With the defaults of 0.5, steps go on too.
// With older ones, a withdrawn step is not tried again.
func (w *Workflow) Select(handles ...AnyHandle) (int, error) {
	if len(handles) == 0 {
		return -1, localError(ErrInvalidArgument, "Select needs a handle")
	}
	commands := make([]*command, len(handles))
	for i, handle := range handles {
		var owner *workflowRun
		if handle != nil {
			owner, commands[i] = handle.held()
		}
		if owner != w.run {
			return -1, localError(ErrInvalidArgument, fmt.Sprintf("handle %d is nil or from another attempt", i))
		}
	}
	w.run.mu.Lock()
	defer w.run.mu.Unlock()
	if firstEnded(commands) < 0 {
		if err := w.await(commands, 1); err != nil {
			return -1, err
		}
	}
	for _, c := range commands {
		if len(c.waiters) == 0 { // otherwise another branch needs it
			w.run.setWithdrawn(c, true)
		}
	}
	first := firstEnded(commands)
	w.run.observe(commands[first])
	return first, commands[first].err
}

func firstEnded(commands []*command) int {
	first := -1
	for i, c := range commands {
		if c.ended != 0 && (first < 0 || c.ended < commands[first].ended) {
			first = i
		}
	}
	return first
}
