package aspen

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// A flowCase is a node with a strict worker for the kind "flow", and a worker for "echo".
type flowCase struct {
	t    *testing.T
	ctx  context.Context
	node *Node

	mu      sync.Mutex
	effects []string
}

// inBothModes runs test as usual, and with a worker that leaves after every outcome.
func inBothModes(t *testing.T, test func(*testing.T, *flowCase)) {
	for name, always := range map[string]string{"resident": "0", "replaying": "1"} {
		always := always
		t.Run(name, func(t *testing.T) {
			t.Setenv("ASPEN_REPLAY_ALWAYS", always)
			test(t, newFlowCase(t))
		})
	}
}

func newFlowCase(t *testing.T) *flowCase {
	c := &flowCase{t: t, ctx: background(t), node: embedded(t)}
	must(c.node.Jobs().Worker(c.ctx, "echo", JobWorkerOptions{Concurrency: 4},
		func(_ context.Context, job *JobAttempt) (any, error) { return job.Payload, nil }))
	return c
}

func (c *flowCase) serve(kind string, policy ChangePolicy, handler func(*Workflow) (any, error)) *Worker {
	return must(c.node.Jobs().Workflow(c.ctx, kind, JobWorkerOptions{OnChange: policy},
		func(_ context.Context, flow *Workflow) (any, error) { return handler(flow) }))
}

func (c *flowCase) submit(kind string) *Job {
	return must(c.node.Jobs().SubmitWith(c.ctx, kind, nil, SubmitOptions{JobOptions: JobOptions{AttemptsMax: 1}}))
}

// start submits a job with one attempt.
func (c *flowCase) start(handler func(*Workflow) (any, error)) *Job {
	c.serve("flow", PauseOnChange, handler)
	return c.submit("flow")
}

func (c *flowCase) note(effect string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.effects = append(c.effects, effect)
}

func (c *flowCase) noted() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]string{}, c.effects...)
}

// effect is a step that notes and returns label. All have one name, so only their order tells them apart.
func (c *flowCase) effect(flow *Workflow, label string) (string, error) {
	return Step(flow, "effect", func() (string, error) { c.note(label); return label, nil }, nil)
}

func (c *flowCase) wantResult(job *Job, json string) {
	c.t.Helper()
	var result Body
	wantEqual(c.t, job.Result(c.ctx, &result), nil)
	wantEqual(c.t, string(result.Data), json)
}

func (c *flowCase) wantFailure(job *Job, part string) {
	c.t.Helper()
	wantPart(c.t, wantCode(c.t, job.Result(c.ctx, nil), ErrRemote).Message, part)
}

func (c *flowCase) untilWaiting(job *Job, signal string) {
	c.t.Helper()
	until(c.t, "the wait for "+signal, func() bool {
		for _, wait := range must(job.Waits(c.ctx)) {
			if wait.Kind == "signal" && wait.Name == signal {
				return true
			}
		}
		return false
	})
}

func wantPart(t *testing.T, text, part string) {
	t.Helper()
	if !strings.Contains(text, part) {
		t.Fatalf("%q is not in %q", part, text)
	}
}

func tries[T any](count uint32) StepOptions[T] {
	return StepOptions[T]{Policy: StepPolicy{AttemptsMax: count, Backoff: time.Millisecond}}
}

func TestWorkflowStepIsRetriedWithOneKeyAndItsLastFailureIsCaught(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *flowCase) {
		var keys sync.Map
		c.wantResult(c.start(func(flow *Workflow) (any, error) {
			_, err := StepWith(flow, "charge", func(ctx context.Context) (int, error) {
				step := CurrentStep(ctx)
				keys.Store(step.Key, true)
				if c.note(fmt.Sprint(step.Attempt)); step.Attempt == 1 {
					runtime.Goexit()
				} else if step.Attempt == 2 {
					panic("no bank")
				}
				return 0, errors.New("declined\x00\xff")
			}, tries[int](3))
			var failed *StepError
			if !errors.As(err, &failed) {
				return nil, err
			}
			return []any{failed.Step, strings.Contains(failed.Message, "declined"), failed.Trace != ""}, flow.Sleep(time.Millisecond)
		}), `["charge",true,true]`)
		wantEqual(t, c.noted(), []string{"1", "2", "3"})
		count := 0
		keys.Range(func(key, _ any) bool { count++; return key != "" })
		wantEqual(t, count, 1)
		wantEqual(t, CurrentStep(c.ctx) == nil, true)
	})
}

func TestWorkflowFailsForGoodOnAWrappedStepError(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *flowCase) {
		c.serve("flow", PauseOnChange, func(flow *Workflow) (any, error) {
			_, err := StepWith(flow, "charge", func(context.Context) (int, error) {
				c.note("try")
				return 0, &PermanentError{errors.New("stolen")}
			}, tries[int](5))
			return nil, fmt.Errorf("paying: %w", err)
		})
		job := must(c.node.Jobs().SubmitWith(c.ctx, "flow", nil, SubmitOptions{JobOptions: JobOptions{Backoff: time.Hour}}))
		c.wantFailure(job, `paying: step "charge" failed: stolen`)
		wantEqual(t, c.noted(), []string{"try"})
	})
}

func TestWorkflowStepThatHangsTimesOutAndFreesTheSlot(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *flowCase) {
		release := make(chan struct{})
		defer close(release)
		first := c.start(func(flow *Workflow) (any, error) {
			_, err := StepWith(flow, "hang", func(ctx context.Context) (int, error) {
				<-ctx.Done()
				c.note("told")
				<-release
				return 1, nil
			}, StepOptions[int]{Policy: StepPolicy{AttemptsMax: 1, Timeout: 20 * time.Millisecond}})
			if failed := (*StepError)(nil); !errors.As(err, &failed) {
				return nil, err
			}
			return "late", nil
		})
		c.wantResult(first, `"late"`)
		c.wantResult(c.submit("flow"), `"late"`)
		until(t, "both contexts", func() bool { return len(c.noted()) == 2 })
	})
}

func TestWorkflowPlainStepRunsOnItsThreadAndGivesItsOwnErrorOrPanic(t *testing.T) {
	c := newFlowCase(t)
	c.wantResult(c.start(func(flow *Workflow) (result any, _ error) {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		thread, _ := Step(flow, "thread", func() (int, error) { return syscall.Gettid(), nil }, nil)
		_, err := Step(flow, "fail", func() (int, error) { return 0, io.EOF }, nil)
		_, large := Step(flow, "large", func() ([]byte, error) { return make([]byte, 80<<20), nil }, nil)
		defer func() { result = []any{thread == syscall.Gettid(), err == io.EOF, large != nil, recover()} }()
		return Step(flow, "panic", func() (int, error) { panic(7) }, nil)
	}), `[true,true,true,7]`)
}

func explode(exit bool) (int, error) {
	if exit {
		runtime.Goexit()
	}
	panic("boom")
}

func TestWorkflowPanicsAndGoexitsFailTheAttempt(t *testing.T) {
	places := map[string]func(*Workflow, func() (int, error)){
		"handler": func(_ *Workflow, run func() (int, error)) { run() },
		"step":    func(flow *Workflow, run func() (int, error)) { Step(flow, "s", run, nil) },
		"parallel": func(flow *Workflow, run func() (int, error)) {
			Parallel(flow, map[string]ParallelStep[int]{"a": {Run: run}, "b": {Run: run}})
		},
		"handle": func(flow *Workflow, run func() (int, error)) {
			StepOf(flow, "s", func(context.Context) (int, error) { return run() })
		},
		"branch": func(flow *Workflow, run func() (int, error)) {
			Spawn(flow, func(*Workflow) (int, error) { return run() })
		},
		"branch-step": func(flow *Workflow, run func() (int, error)) {
			Spawn(flow, func(flow *Workflow) (int, error) { return Step(flow, "s", run, nil) })
		},
	}
	c := newFlowCase(t)
	for name, place := range places {
		for exit, message := range map[bool]string{false: "panic: boom", true: "panic: the goroutine exited"} {
			kind, place, exit := fmt.Sprint(name, "-", exit), place, exit
			c.serve(kind, PauseOnChange, func(flow *Workflow) (any, error) {
				place(flow, func() (int, error) { return explode(exit) })
				return nil, flow.Wait("never", 0, nil)
			})
			job := c.submit(kind)
			c.wantFailure(job, message)
			wantPart(t, must(job.Failures(c.ctx))[0].Trace, "aspen.explode")
		}
	}
}

func TestWorkflowCompensatesStepsChildrenAndDeferredUndosWithItsFlow(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *flowCase) {
		job := c.start(func(flow *Workflow) (any, error) {
			undo := func(ctx context.Context, value string) error {
				if CurrentStep(ctx).Key == "" || ctx.Err() != nil {
					return errors.New("a bad context")
				}
				var echoed string
				err := flow.Child("echo", "undo "+value, &echoed)
				if err == nil {
					_, err = c.effect(flow, echoed)
				}
				return err
			}
			_ = flow.Defer("first", func(ctx context.Context) error { return undo(ctx, "first") })
			_, _ = ChildWith(flow, "echo", "child", ChildOptions[string]{Compensate: undo})
			return Spawn(flow, func(flow *Workflow) (any, error) {
				_, _ = StepWith(flow, "s", func(context.Context) (string, error) { return "step", nil },
					StepOptions[string]{Compensate: undo})
				return nil, flow.Wait("never", 0, nil)
			}).Result()
		})
		c.untilWaiting(job, "never")
		must(job.Cancel(c.ctx))
		wantCode(t, job.Result(c.ctx, nil), ErrCancelled)
		wantEqual(t, c.noted(), []string{"undo step", "undo child", "undo first"})
	})
}

func TestWorkflowCancelledInAStepRecordsAndCompensatesIt(t *testing.T) {
	c := newFlowCase(t)
	job := c.start(func(flow *Workflow) (any, error) {
		_, _ = StepWith(flow, "book", func(ctx context.Context) (string, error) {
			c.note("book")
			<-ctx.Done()
			return "room", nil
		}, StepOptions[string]{Compensate: func(ctx context.Context, value string) error {
			c.note("undo " + value)
			return ctx.Err()
		}})
		return c.effect(flow, "too late")
	})
	until(t, "the step", func() bool { return len(c.noted()) == 1 })
	must(job.Cancel(c.ctx))
	wantCode(t, job.Result(c.ctx, nil), ErrCancelled)
	wantEqual(t, c.noted(), []string{"book", "undo room"})
}

type receiptLine struct {
	Name  string
	cents int
}

type guardedReceipt struct {
	sync.Mutex
	ID      string
	At      time.Time
	Extra   any
	Cached  int `json:"-"`
	once    sync.Once
	uses    atomic.Int32
	node    *Node
	done    chan struct{}
	scratch []string
}

func recordable[T any](value T) string {
	var field *FieldError
	if errors.As(checkRecordable(value, must(encodeJobValue(value)), lossCheck{refuses: true}), &field) {
		return field.Field
	}
	return "ok"
}

func TestWorkflowStepValueThatWouldChangeIsRefused(t *testing.T) {
	t.Setenv("ASPEN_DEFAULTS", "0.4")
	c := newFlowCase(t)
	guarded := &guardedReceipt{ID: "a", At: time.Now(), Extra: 1, Cached: 2, node: c.node, done: make(chan struct{}),
		scratch: []string{}}
	guarded.once.Do(func() { guarded.uses.Add(1) })
	guarded.Lock()
	wantEqual(t, recordable(guarded), "ok")
	wantEqual(t, recordable([]byte("raw")), "ok")
	wantEqual(t, recordable(receiptLine{Name: "tea"}), "ok")
	wantEqual(t, recordable(map[string][]*receiptLine{"k": {nil, {"tea", 3}}}), "k[1].cents")
	wantEqual(t, recordable(struct{ Wait fmt.Stringer }{time.Second}), "Wait")
	c.wantFailure(c.start(func(flow *Workflow) (any, error) {
		return Step(flow, "s", func() (receiptLine, error) { return receiptLine{"tea", 3}, nil }, nil)
	}), `field "cents": it is unexported`)
}
