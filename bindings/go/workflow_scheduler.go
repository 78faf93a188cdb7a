//go:build cgo

package aspen

// The branches of a workflow are goroutines that run one at a time, like coroutines. A branch parks in await. The
// run's own goroutine resumes the ready ones in order, and asks the engine for a turn when all are parked.
//
// The scheduler counts parked calls, and does not know their goroutines. So calls from goroutines that are no branch
// cannot block it; they only lose the fixed order.
//
// Requires: the run's mutex, in all functions of this file.

import "sort"

// A waiter is a parked call.
type waiter struct {
	flow     *Workflow
	commands []*command
	missing  int  // outcomes until it is ready
	overlaps bool // another call on its flow
	inline   bool // it can run the step that it waits for
	wake     chan struct{}
	try      *stepTry // if not nil, it was woken to run this
	stopped  error    // why it was woken before it was ready
}

// await waits until count of the commands that are open have ended. The error says why the branch is unwound instead.
func (w *Workflow) await(commands []*command, count int) error {
	r := w.run
	if count == 0 || r.stopped != nil {
		return r.stopped
	}
	call := w.park(commands, count)
	for _, c := range commands {
		if c.ended == 0 {
			r.setWithdrawn(c, false)
			c.waiters = append(c.waiters, call)
		}
	}
	if w.cancelled {
		r.cancelAwaited(call)
	}
	call.inline = len(commands) == 1 && !commands[0].held && commands[0].options == nil
	call.sleep()
	for _, c := range commands {
		c.waiters = without(c.waiters, call)
		w.cancelled = w.cancelled && c.err == nil
	}
	return call.stopped
}

func (w *Workflow) park(commands []*command, count int) *waiter {
	call := &waiter{flow: w, commands: commands, missing: count, overlaps: len(w.waiters) > 0, wake: make(chan struct{}, 2)}
	w.waiters = append(w.waiters, call)
	w.run.parked[call] = true
	w.run.changed.Signal()
	return call
}

// sleep releases the mutex until the call is resumed.
func (call *waiter) sleep() {
	r := call.flow.run
	r.mu.Unlock()
	<-call.wake
	r.mu.Lock()
	if call.try != nil {
		r.mu.Unlock()
		defer r.mu.Lock()
		defer func() { <-call.wake }() // also if the step exits the goroutine
		call.try.run()
	}
}

func without[T comparable](items []T, item T) []T {
	for i := range items {
		if items[i] == item {
			return append(items[:i], items[i+1:]...)
		}
	}
	return items
}

func (r *workflowRun) wake(call *waiter) {
	if r.parked[call] {
		delete(r.parked, call)
		call.flow.waiters = without(call.flow.waiters, call)
		call.inline, call.stopped, r.current = false, r.stopped, call.flow
		call.wake <- struct{}{}
	}
}

func (r *workflowRun) waitUntilParked() {
	for len(r.parked) < r.live {
		r.changed.Wait()
	}
}

// settle runs the ready branches until all are parked. After the function's end they stay parked, because their
// running steps may still need what their deferred calls would release.
//
// When none is ready, it lets each call of Condition check its predicate.
func (r *workflowRun) settle() {
	for r.waitUntilParked(); r.stopped == nil; r.waitUntilParked() {
		switch {
		case len(r.ready) > 0:
			next := r.ready[0]
			r.ready = r.ready[1:]
			r.wake(next)
		case r.checked < len(r.conditions):
			for _, call := range r.conditions[r.checked].waiters {
				r.wake(call)
			}
			r.checked++
		default:
			return
		}
	}
}

// unwind makes all calls return reason, and waits for the branches. It takes the newest first, so that the deferred
// calls of a branch come after those of the branches that it spawned.
func (r *workflowRun) unwind(reason error) {
	r.stopped, r.ready = reason, nil
	calls := make([]*waiter, 0, len(r.parked))
	for call := range r.parked {
		calls = append(calls, call)
	}
	sort.Slice(calls, func(i, j int) bool { return calls[i].flow.branch > calls[j].flow.branch })
	for _, call := range calls {
		r.wake(call)
		r.waitUntilParked()
	}
}

// spawn makes a branch that is ready to call run. Unless it is unwound first, run is called without the mutex. Then
// exit is called with the mutex and its error, which is a *crash after a panic.
func (r *workflowRun) spawn(run func(*Workflow) error, exit func(error)) *Workflow {
	r.branches++
	r.live++
	flow := &Workflow{JobAttempt: r.attempt, run: r, branch: r.branches}
	start := flow.park(nil, 0)
	r.ready = append(r.ready, start)
	go r.guard(func() error {
		if <-start.wake; start.stopped != nil {
			return start.stopped
		}
		return run(flow)
	}, func(err error) {
		r.mu.Lock()
		defer r.mu.Unlock()
		flow.cancelled = false // its compensations use it later
		exit(err)
		r.exited()
	})
	return flow
}

func (r *workflowRun) exited() {
	r.live--
	r.changed.Signal()
}
