//go:build cgo

package aspen

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// An outcome is how a command or a branch ended.
type outcome struct {
	value   Body
	skipped bool // by a replay for compensation, so there is no value
	err     error
}

func (o outcome) store(into any) error {
	if o.err != nil || o.skipped || into == nil {
		return o.err
	}
	return decodeStep(o.value, into)
}

func valueOf[T any](o outcome, decode func(Body) (T, error)) (none T, _ error) {
	if o.err != nil || o.skipped {
		return none, o.err
	}
	return decode(o.value)
}

// A command is what a workflow asks of the engine, or a branch, which is awaited in the same way.
type command struct {
	kind             int32
	name, target, id string
	data             Body
	duration         time.Duration
	options          *JobOptions // of a child, or a step's policy
	rights           jobRights   // of a child
	cancelGrace      time.Duration
	place            string
	invalid          error // why it cannot be issued
	held             bool  // by a Handle
	step             func(context.Context) (Body, error)
	compensate       func(context.Context, Body) error
	accept           func(Body) error // refuses a signal
	branch           *Workflow

	// The run's mutex guards the rest.
	outcome
	number    uint64 // among the commands, or among the branches
	ended     uint64 // its place among the run's outcomes, from 1
	withdrawn bool
	waiters   []*waiter
	lastTry   *stepTry
	isRequest bool // the signal that it has received
	handling  bool // a handler has its signal, and has not ended
	observed  bool // the program has got the branch's error, or has cancelled it in time
}

// post issues a command without waiting. If it cannot be issued, it has ended with the error.
func (w *Workflow) post(c *command) error {
	w.run.mu.Lock()
	defer w.run.mu.Unlock()
	return w.issue(c)
}

// perform issues a command and waits for it. It repeats a step's panic.
func (w *Workflow) perform(c *command) outcome {
	result := w.performAll([]*command{c})[0]
	if crashed, ok := result.err.(*crash); ok {
		w.run.repeat(crashed)
	}
	return result
}

func (w *Workflow) performAll(commands []*command) []outcome {
	w.run.mu.Lock()
	defer w.run.mu.Unlock()
	open := 0
	for _, c := range commands {
		if w.issue(c) == nil {
			open++
		}
	}
	stopped := w.await(commands, open)
	outcomes := make([]outcome, len(commands))
	for i, c := range commands {
		if outcomes[i] = c.outcome; stopped != nil {
			outcomes[i] = outcome{err: stopped}
		}
	}
	return outcomes
}

// Requires: the run's mutex, as for all that follows.
func (w *Workflow) performLocked(c *command) error {
	if err := w.issue(c); err != nil {
		return err
	}
	if err := w.await([]*command{c}, 1); err != nil {
		return err
	}
	return c.err
}

func (w *Workflow) issue(c *command) error {
	r := w.run
	err := c.invalid
	if err == nil {
		err = r.stopped
	}
	if err == nil {
		err = w.send(c, uint64(len(r.commands)+1))
	}
	if err != nil {
		r.deliver(c, outcome{err: err})
		return err
	}
	r.commands = append(r.commands, c)
	c.number, c.data = uint64(len(r.commands)), Body{}
	return nil
}

func (w *Workflow) send(c *command, number uint64) error {
	// A name with a NUL is refused below, and its options would go to the next command.
	if o := c.options; o != nil && !strings.Contains(c.name, "\x00") {
		if err := apiJobsWorkerConfigure(w.handle, w.token, number, int64(o.Priority), o.Tags, o.AttemptsMax, o.Backoff,
			o.AttemptTimeout, o.Retention); err != nil {
			return err
		}
	}
	if r := c.rights; r.areStated() && !strings.Contains(c.name, "\x00") {
		if err := apiJobsWorkerConfine(w.handle, w.token, number, r.Allow, r.Secrets, r.Paths); err != nil {
			return err
		}
	}
	if c.cancelGrace != 0 && !strings.Contains(c.name, "\x00") {
		if err := apiJobsWorkerCancelGrace(w.handle, w.token, number, c.cancelGrace); err != nil {
			return err
		}
	}
	timing, branch := int32(apiJobsTimingTurn), w.branch
	if len(w.waiters) > 0 { // goroutines share this flow, so its number says nothing about their order
		timing, branch = apiJobsTimingRace, unknownBranch
	}
	compensable := c.compensate != nil && c.kind != apiJobsCommandDefer
	return apiJobsWorkerIssue(w.handle, w.token, number, c.kind, c.name, c.target, c.id, c.data.Data, c.data.JSON,
		c.duration, compensable, c.held || w.branch != rootBranch, timing, branch, c.place)
}

// deliver ends a command, and makes ready the calls that need no other.
func (r *workflowRun) deliver(c *command, result outcome) {
	r.outcomes++
	r.checked = 0
	c.outcome, c.ended = result, r.outcomes
	for _, call := range c.waiters {
		if call.missing--; call.missing == 0 {
			r.ready = append(r.ready, call)
		}
	}
	c.waiters = nil
}

func (r *workflowRun) change(c *command, change int32, reason string) {
	if r.stopped == nil {
		_ = apiJobsWorkerChange(r.attempt.handle, r.attempt.token, c.number, change, reason)
	}
}

// endBranch delivers a branch's outcome, and reports a failure. A panic also ends the function.
func (r *workflowRun) endBranch(c *command, err error) {
	r.deliver(c, outcome{err: err})
	if crashed, ok := err.(*crash); ok {
		r.end(crashed)
	} else if err != nil && !c.observed && !wraps(err, ErrSuspended) {
		r.change(c, apiJobsChangeFailBranch, storedText(fmt.Sprint(err)))
	}
}

// observe takes back the report of a failed branch, whose error the program gets.
func (r *workflowRun) observe(c *command) {
	if c.branch != nil && c.err != nil && !c.observed {
		c.observed = true
		r.change(c, apiJobsChangeAwaitBranch, "")
	}
}

func (r *workflowRun) setWithdrawn(c *command, withdrawn bool) {
	if c.ended != 0 || c.branch != nil || c.withdrawn == withdrawn {
		return
	}
	if c.withdrawn = withdrawn; withdrawn {
		r.change(c, apiJobsChangeWithdraw, "")
	} else {
		r.change(c, apiJobsChangeResume, "")
	}
}

func (r *workflowRun) cancel(c *command) {
	switch {
	case c.ended != 0:
	case c.branch == nil:
		r.setWithdrawn(c, false)
		r.change(c, apiJobsChangeCancel, "")
	case !c.branch.cancelled: // which also ends a cycle of branches
		c.branch.cancelled, c.observed = true, true
		for _, call := range c.branch.waiters {
			r.cancelAwaited(call)
		}
	}
}

func (r *workflowRun) cancelAwaited(call *waiter) {
	if call.missing > 0 {
		for _, c := range call.commands {
			r.cancel(c)
		}
	}
}
