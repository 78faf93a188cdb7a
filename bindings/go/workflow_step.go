//go:build cgo

package aspen

import (
	"context"
	"errors"
	"fmt"
	"sort"
	"strings"
	"time"
)

const abandonedStepsMax = 10_000 // of one worker

// A StepPolicy gives a step its own retries. Its last failure is recorded, and is a *StepError, also in replays. A
// panic fails a try as an error does. The zero value is no policy.
type StepPolicy struct {
	AttemptsMax uint32        // tries: 3 by default
	Backoff     time.Duration // before the second try: 1 s by default, then doubling
	Timeout     time.Duration // after so long a try fails, and its context ends
	// CancelGrace is for how long a cancelled job waits for a try, whose context ends at once. 0: as the worker says.
	CancelGrace time.Duration
}

// StepOptions are the options of StepWith and StepOf.
type StepOptions[T any] struct {
	Policy StepPolicy
	// Compensate is called with the step's value if the workflow later fails or is cancelled.
	Compensate func(context.Context, T) error
}

// A StepError is the last failure of a step with a policy. A handler that returns it, wrapped or not, fails the job
// without further attempts.
type StepError struct {
	Step     string
	Message  string // names the step, and has the last try's error
	Trace    string // the stack of a panic, or the causes of an error
	Type     string // the name of the last try's exception if its language has one, such as "KeyError"
	TimedOut bool   // the last try has timed out
}

func (e *StepError) Error() string { return e.Message }

// StepInfo describes a running step or compensation.
type StepInfo struct {
	Key     string // the same in every try and replay: an idempotency key for other services
	Attempt uint32 // counts the tries under its policy, from 1
}

type stepKey struct{}

// CurrentStep returns the step or compensation that was given ctx, or nil.
func CurrentStep(ctx context.Context) *StepInfo {
	info, _ := ctx.Value(stepKey{}).(*StepInfo)
	return info
}

func withStep(ctx context.Context, action apiJobsAction) context.Context {
	info := &StepInfo{action.key, action.attempt}
	if info.Attempt == 0 {
		info.Attempt = 1
	}
	return context.WithValue(ctx, stepKey{}, info)
}

// Step calls run and records its value, or returns the value that an earlier attempt recorded. If the workflow later
// fails or is cancelled, compensate is called with that value, unless it is nil. Without JobWorkerOptions.StepPolicy
// or the defaults of 0.4, an error is not recorded, so a replay calls run again.
//
// A value that would not come back as it is, such as one with data in an unexported field, gets a warning. If
// JobWorkerOptions.LossyValues refuses it, the error is ErrInvalidArgument with a *FieldError.
func Step[T any](flow *Workflow, name string, run func() (T, error), compensate func(T) error) (value T, err error) {
	return valueOf(flow.perform(plainStep(flow, name, run, compensate, flow.callerPlace())), decodeRecorded[T])
}

// StepWith is Step with options, for a function that takes a context. The context has CurrentStep. It ends with the
// handler's, and when the try times out or is cancelled.
func StepWith[T any](flow *Workflow, name string, run func(context.Context) (T, error),
	options ...StepOptions[T]) (T, error) {
	return valueOf(flow.perform(stepCommand(flow, name, run, lastOrZero(options), flow.callerPlace())), decodeRecorded[T])
}

// A ParallelStep is a step of Parallel.
type ParallelStep[T any] struct {
	Run        func() (T, error)
	Compensate func(T) error
}

// Parallel runs steps, each on a goroutine, and returns their values by name. Once all have ended, it returns the
// error of the first name that has one, or repeats a panic.
func Parallel[T any](flow *Workflow, steps map[string]ParallelStep[T]) (map[string]T, error) {
	place, commands := flow.callerPlace(), make([]*command, 0, len(steps))
	for name, step := range steps {
		commands = append(commands, plainStep(flow, name, step.Run, step.Compensate, place))
	}
	sort.Slice(commands, func(i, j int) bool { return commands[i].name < commands[j].name })
	values := make(map[string]T, len(steps))
	var failure error
	for i, result := range flow.performAll(commands) {
		if crashed, ok := result.err.(*crash); ok {
			flow.run.repeat(crashed)
		}
		if value, err := valueOf(result, decodeRecorded[T]); err == nil {
			values[commands[i].name] = value
		} else if failure == nil {
			failure = err
		}
	}
	return values, failure
}

func plainStep[T any](flow *Workflow, name string, run func() (T, error), compensate func(T) error, place string) *command {
	var o StepOptions[T]
	if compensate != nil {
		o.Compensate = func(_ context.Context, value T) error { return compensate(value) }
	}
	return stepCommand(flow, name, func(context.Context) (T, error) { return run() }, o, place)
}

func stepCommand[T any](flow *Workflow, name string, run func(context.Context) (T, error), o StepOptions[T],
	place string) *command {
	c := &command{kind: apiJobsCommandStep, name: name, place: place, compensate: compensation(o.Compensate, decodeRecorded[T])}
	if p := o.Policy; p != (StepPolicy{}) {
		c.options = &JobOptions{AttemptsMax: p.AttemptsMax, Backoff: p.Backoff, AttemptTimeout: p.Timeout}
		c.cancelGrace = p.CancelGrace
	}
	c.step = func(ctx context.Context) (Body, error) {
		value, err := run(ctx)
		if err != nil {
			return Body{}, err
		}
		body, err := encodeJobValue(value)
		if err == nil && (flow.ordered || flow.run.losses.refuses) {
			err = checkRecordable(value, body, flow.run.losses)
		}
		return body, err
	}
	return c
}

func decodeRecorded[T any](body Body) (value T, err error) {
	err = decodeStep(body, &value)
	return value, err
}

// A stepTry is one call of a step's function.
type stepTry struct {
	owner   *workflowRun
	command *command
	number  uint32
	ctx     context.Context
	cancel  context.CancelFunc

	// The run's mutex guards the rest.
	stopped bool
	err     error
}

// begin starts a try. Requires: the mutex.
func (r *workflowRun) begin(c *command, action apiJobsAction) {
	try := &stepTry{owner: r, command: c, number: action.number}
	try.ctx, try.cancel = context.WithCancel(withStep(r.ctx, action))
	c.lastTry, r.tries[try] = try, true
	if action.alone && len(c.waiters) == 1 && c.waiters[0].inline { // the caller may have locked its thread
		call := c.waiters[0]
		call.try, call.inline = try, false
		call.wake <- struct{}{}
		return
	}
	go try.run()
}

// Requires: the run's mutex, and that the try is running.
func (t *stepTry) stop() {
	if t.cancel(); !t.stopped {
		t.stopped = true
		t.owner.abandoned.Add(1)
	}
}

func (t *stepTry) run() {
	var value Body
	end, text := int32(apiJobsTryFailed), ""
	t.owner.guard(func() (err error) {
		if t.owner.abandoned.Load() >= abandonedStepsMax {
			err = localError(ErrOverloaded, fmt.Sprintf(
				"%d steps of this worker were stopped and have not returned; return when the context ends", abandonedStepsMax))
		} else if value, err = t.command.step(t.ctx); err == nil {
			end = apiJobsTryReturned
			return nil
		}
		// An error's methods can panic too.
		var permanent *PermanentError
		if errors.As(err, &permanent) || isPermanentPayload(err) {
			end = apiJobsTryRejected
		}
		text, value = err.Error(), Body{Data: []byte(causeChain(err))}
		return err
	}, func(err error) {
		if crashed, ok := err.(*crash); ok {
			text, value = crashed.message, Body{Data: []byte(crashed.trace)}
		}
		if refused := t.complete(end, value, text, err); refused != nil { // the engine would wait for ever
			_ = t.complete(apiJobsTryRejected, Body{}, refused.Error(), refused)
		}
	})
}

func (t *stepTry) complete(end int32, data Body, text string, err error) error {
	r := t.owner
	t.cancel()
	r.mu.Lock()
	t.err = err
	if r.tries[t] && t.stopped {
		r.abandoned.Add(-1)
	}
	delete(r.tries, t)
	number := t.command.number
	r.mu.Unlock()
	return apiJobsWorkerComplete(r.attempt.handle, r.attempt.token, number, t.number, end, data.Data, data.JSON,
		storedText(text))
}

// storedText is an error's text in a form that the engine accepts.
func storedText(text string) string {
	return fmt.Sprintf("%.4096s", strings.ToValidUTF8(strings.ReplaceAll(text, "\x00", `\0`), "\uFFFD"))
}
