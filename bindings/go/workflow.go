//go:build cgo

package aspen

import (
	"context"
	"time"
)

// A ChangePolicy says what a workflow does with a run whose recorded steps do not fit its code.
type ChangePolicy int

// The values of JobWorkerOptions.OnChange.
const (
	DefaultOnChange ChangePolicy = iota // PauseOnChange in an App or with the defaults of 0.4, and otherwise RunOnChange
	PauseOnChange                       // the run pauses, and its error says why
	RunOnChange                         // the new steps run
)

// A Workflow is the attempt of a workflow, whose handler is run again after a crash, a retry or a wait. Any call that
// waits may return ErrSuspended.
//
// Spawn gives each branch its own. Goroutines may also share one, but calls that overlap have no fixed order in a
// replay. So each of their names must occur once in the run, or the run pauses under PauseOnChange.
type Workflow struct {
	*JobAttempt

	run       *workflowRun
	branch    uint32    // rootBranch for the handler's
	waiters   []*waiter // more than one only if calls overlap
	cancelled bool      // until a wait has ended with an error
	received  *command  // the signal that this branch handles, or that its parent handled when it began
}

// Sleep waits for duration. If nothing else is running it returns ErrSuspended, which frees the worker. After duration
// any worker runs the handler again, and there Sleep returns nil.
func (w *Workflow) Sleep(duration time.Duration) error {
	return w.perform(sleepCommand(duration, w.callerPlace())).err
}

func sleepCommand(duration time.Duration, place string) *command {
	if duration < 0 {
		duration = 0
	}
	return &command{kind: apiJobsCommandSleep, duration: duration, place: place}
}

// Wait waits for the next signal name, like Sleep, and stores its value as Body.Decode does; a nil into discards it. A
// signal that does not fit into is passed over. After timeout, unless that is 0, it returns ErrDeadlineExceeded.
func (w *Workflow) Wait(name string, timeout time.Duration, into any) error {
	wait := &command{kind: apiJobsCommandWait, name: name, duration: waitLimit(timeout), place: w.callerPlace()}
	if into != nil && checkPointer(into) == nil {
		// A copy, so that a refused signal leaves nothing in into.
		wait.accept = func(body Body) error { return body.Decode(deepCopy(into)) }
	}
	return w.perform(wait).store(into)
}

func waitLimit(timeout time.Duration) time.Duration {
	if timeout < 0 {
		return time.Nanosecond
	}
	return timeout
}

func childCommand(as int32, kind string, payload any, options *JobOptions, place string) *command {
	child := &command{kind: as, name: kind, options: options, place: place}
	child.data, child.invalid = encodeJobValue(payload)
	return child
}

// Start submits a child job, once, and returns its id. The child is cancelled if this workflow ends first.
func (w *Workflow) Start(kind string, payload any, options ...JobOptions) (string, error) {
	o := lastOrZero(options)
	started := w.perform(childCommand(apiJobsCommandStart, kind, payload, &o, w.callerPlace()))
	return string(started.value.Data), started.err
}

// Join stores the result of a child, as Wait stores a signal. Errors: ErrRemote if it failed or was cancelled.
func (w *Workflow) Join(child string, into any) error {
	return w.perform(&command{kind: apiJobsCommandJoin, name: child, place: w.callerPlace()}).store(into)
}

// Child starts a child job and joins it.
func (w *Workflow) Child(kind string, payload, into any, options ...JobOptions) error {
	o := lastOrZero(options)
	return w.perform(childCommand(apiJobsCommandChild, kind, payload, &o, w.callerPlace())).store(into)
}

// ChildOptions are the options of ChildWith and ChildOf.
type ChildOptions[T any] struct {
	JobOptions
	// Compensate is called with the child's result if the workflow later fails or is cancelled.
	Compensate func(context.Context, T) error
	// Unless all three are nil, the job gets only these rights, as in SubmitOptions.
	Allow, Secrets, Paths []string
}

// ChildWith is Workflow.Child with a compensation, for a result of type T, which is checked as Decode does.
func ChildWith[T any](flow *Workflow, kind string, payload any, options ...ChildOptions[T]) (T, error) {
	return valueOf(flow.perform(typedChild(kind, payload, lastOrZero(options), flow.callerPlace())), decodeReceived[T])
}

func typedChild[T any](kind string, payload any, o ChildOptions[T], place string) *command {
	child := childCommand(apiJobsCommandChild, kind, payload, &o.JobOptions, place)
	child.compensate = compensation(o.Compensate, decodeReceived[T])
	child.rights = jobRights{o.Allow, o.Secrets, o.Paths}
	return child
}

// decodeReceived fails for good, because a replay would find the same value.
func decodeReceived[T any](body Body) (T, error) {
	value, err := decodeBody[T](body)
	if err != nil {
		err = &PermanentError{err}
	}
	return value, err
}

// Defer registers a compensation that needs no value. Like a step's, it is called only if the workflow fails or is
// cancelled.
func (w *Workflow) Defer(name string, compensate func(context.Context) error) error {
	if compensate == nil {
		return localError(ErrInvalidArgument, "the compensation is nil")
	}
	return w.post(&command{kind: apiJobsCommandDefer, name: name, place: w.callerPlace(),
		compensate: func(ctx context.Context, _ Body) error { return compensate(ctx) }})
}

// A WorkflowActor is an actor that a workflow calls.
type WorkflowActor struct {
	flow     *Workflow
	kind, id string
}

// Actor returns an actor whose calls from this workflow count exactly once.
func (w *Workflow) Actor(kind, id string) WorkflowActor { return WorkflowActor{w, kind, id} }

// Call calls a method as Actors.Call does, and stores its result as Body.Decode does; a nil into discards it.
func (a WorkflowActor) Call(method string, into any, args ...any) error {
	params, err := encodeArguments(args)
	reply := a.flow.perform(&command{kind: apiJobsCommandCall, name: method, target: a.kind, id: a.id,
		data: Body{params, true}, invalid: err, place: a.flow.callerPlace()})
	if reply.value.JSON = true; len(reply.value.Data) == 0 {
		reply.value.Data = []byte("null")
	}
	return reply.store(into)
}

// Signal is Job.Signal for the workflow with that id. It sends the signal once.
func (w *Workflow) Signal(id, name string, value any) error {
	send := &command{kind: apiJobsCommandSend, name: name, target: id, place: w.callerPlace()}
	send.data, send.invalid = encodeJobValue(value)
	return w.perform(send).err
}

// CloseSignals refuses further signals. From then on, a wait returns ErrDeadlineExceeded if no signal is left.
// Outside a handler of On, it returns when those handlers have had the signals that were left.
func (w *Workflow) CloseSignals() error {
	w.run.mu.Lock()
	defer w.run.mu.Unlock()
	return w.closeSignals("", w.callerPlace())
}

// Set publishes a value, which Job.Get reads. It does not wait.
func (w *Workflow) Set(name string, value any) error {
	set := &command{kind: apiJobsCommandSet, name: name, place: w.callerPlace()}
	set.data, set.invalid = encodeJobValue(value)
	return w.post(set)
}

// Version returns false for runs that passed this point before the code had this call, and true for all others.
func (w *Workflow) Version(name string) (bool, error) {
	answer := w.perform(&command{kind: apiJobsCommandVersion, name: name, place: w.callerPlace()})
	return string(answer.value.Data) == "true", answer.err
}

// Renamed lets the following steps name use what was recorded under the name former.
func (w *Workflow) Renamed(former, name string) {
	_ = apiJobsWorkerRenamed(w.handle, w.token, former, name)
}

// ContinueAsNew starts the workflow again, under its id, with payload and no steps. Unreceived signals stay. It
// returns ErrSuspended or another error, which the handler must return.
//
// Handlers of On that are running finish first, and payload is encoded after that. So pass a pointer to their state.
func (w *Workflow) ContinueAsNew(payload any) error {
	next := &command{kind: apiJobsCommandContinueAsNew, place: w.callerPlace()}
	next.data, next.invalid = encodeJobValue(payload)
	if next.invalid == nil && w.finishHandlers() {
		next.data, next.invalid = encodeJobValue(payload)
	}
	if err := w.perform(next).err; err != nil {
		return err
	}
	return ErrSuspended
}
