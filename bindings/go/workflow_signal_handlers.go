//go:build cgo

package aspen

import (
	"errors"
	"fmt"
)

// signalHandlers are those of one function or compensation. The run's mutex guards them.
type signalHandlers struct {
	branches []*command // each has its signal's name
	running  int
	closed   bool
	idle     *command // ContinueAsNew sets it, and it ends when no handler runs
}

// On calls handler for each signal name, one at a time and in order. Like a branch of Spawn, the handler gets its own
// Workflow, with which it can run steps and wait. A signal that does not fit T, as Decode checks it, is passed over.
//
// Job.Request gets the handler's result. A *PermanentError refuses the signal. The recorded failure of a step or a child
// refuses a request. Any other error, or a panic, pauses the run.
//
// After the workflow's function has returned, the handlers get the signals that are left, and then its result is
// encoded. So return a pointer to their state, or call CloseSignals first. Errors: ErrInvalidArgument if name has a
// handler already.
func On[T, R any](flow *Workflow, name string, handler func(flow *Workflow, value T) (R, error)) error {
	if handler == nil || name == "" {
		return localError(ErrInvalidArgument, "On needs a signal's name and a handler")
	}
	r, place := flow.run, flow.callerPlace()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, other := range r.handlers.branches {
		if other.name == name {
			return localError(ErrInvalidArgument, fmt.Sprintf("the signal %q has a handler already; call On once for each name", name))
		}
	}
	receiver := r.beginBranch(func(branch *Workflow) error {
		receive := command{kind: apiJobsCommandHandle, name: name, accept: checkSignal[T], place: place}
		return branch.handleSignals(receive, func(body Body) (any, error) {
			value, err := decodeReceived[T](body)
			if err != nil {
				return nil, err
			}
			return handler(branch, value)
		})
	})
	if receiver.err == nil {
		receiver.name, r.handlers.branches = name, append(r.handlers.branches, receiver)
	}
	return receiver.err
}

// handleSignals issues a copy of receive for each signal, until none is left or a new run is due.
func (w *Workflow) handleSignals(receive command, handler func(Body) (any, error)) error {
	r := w.run
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.handlers.idle == nil {
		signal := receive
		if err := w.performLocked(&signal); errors.Is(err, ErrDeadlineExceeded) {
			return nil
		} else if err != nil {
			return err
		}
		w.received, signal.handling = &signal, true
		r.handlers.running++
		result, err := r.callHandler(&signal, handler)
		if !signal.handling { // ContinueAsNew has replied
			return err
		}
		r.reply(&signal, result, err)
	}
	return nil
}

// callHandler releases the mutex. It encodes the result only for a request.
func (r *workflowRun) callHandler(signal *command, handler func(Body) (any, error)) (result Body, failure error) {
	r.mu.Unlock()
	defer r.mu.Lock()
	r.guard(func() error {
		value, err := handler(signal.value)
		if err == nil && signal.isRequest {
			result, err = encodeJobValue(value)
		}
		return err
	}, func(err error) { failure = err })
	return result, failure
}

// reply reports a handler's end. Requires: the mutex.
func (r *workflowRun) reply(signal *command, result Body, err error) {
	end, cause, text := int32(apiJobsTryReturned), uint64(0), ""
	if err != nil {
		end, cause, text = apiJobsTryFailed, r.causeOf(err), storedText(fmt.Sprint(err))
	}
	if permanent := (*PermanentError)(nil); errors.As(err, &permanent) {
		end = apiJobsTryRejected
	}
	if r.stopped == nil {
		_ = apiJobsWorkerReply(r.attempt.handle, r.attempt.token, signal.number, end, cause, result.Data, result.JSON, text)
	}
	signal.handling = false
	if r.handlers.running--; r.handlers.running == 0 && r.handlers.idle != nil {
		r.deliver(r.handlers.idle, outcome{})
	}
}

// ownSignal is the signal whose handler is the caller, or nil. Requires: the mutex.
func (r *workflowRun) ownSignal() *command {
	if signal := r.current.received; signal != nil && signal.handling {
		return signal
	}
	return nil
}

// finishHandlers ends the caller's own handler, and waits for the others that run. It reports whether it has waited.
func (w *Workflow) finishHandlers() bool {
	r := w.run
	r.mu.Lock()
	defer r.mu.Unlock()
	if own := r.ownSignal(); own != nil {
		r.reply(own, Body{[]byte("null"), true}, nil)
	}
	if r.handlers.running == 0 {
		return false
	}
	if r.handlers.idle == nil || r.handlers.idle.ended != 0 {
		r.handlers.idle = &command{}
	}
	return w.join(r.handlers.idle) == nil
}

// closeSignals ends only the handlers' waits if it is given a name. Requires: the mutex.
func (w *Workflow) closeSignals(name, place string) error {
	isHandler := w.run.ownSignal() != nil
	w.run.handlers.closed = true
	if err := w.performLocked(&command{kind: apiJobsCommandCloseSignals, name: name, place: place}); err != nil || isHandler {
		return err
	}
	return w.joinHandlers()
}

// join waits for c. Unlike await, it does not pass the caller's cancellation on to c. Requires: the mutex.
func (w *Workflow) join(c *command) error {
	if c.ended != 0 || w.run.stopped != nil {
		return w.run.stopped
	}
	call := w.park(nil, 1)
	c.waiters = append(c.waiters, call)
	call.sleep()
	return call.stopped
}

// Requires: the mutex.
func (w *Workflow) joinHandlers() error {
	for i := 0; i < len(w.run.handlers.branches); i++ { // a handler may add another
		if err := w.join(w.run.handlers.branches[i]); err != nil {
			return err
		}
	}
	return nil
}

// drainHandlers follows the function's return.
func (w *Workflow) drainHandlers() error {
	w.run.mu.Lock()
	defer w.run.mu.Unlock()
	if handlers := &w.run.handlers; len(handlers.branches) > 0 && !handlers.closed {
		return w.closeSignals("handlers", "")
	}
	return w.joinHandlers()
}
