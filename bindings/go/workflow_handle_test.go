package aspen

import (
	"context"
	"errors"
	"fmt"
	"sort"
	"sync"
	"testing"
	"time"
)

func TestWorkflowBranchesGetTheirOwnValues(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *flowCase) {
		c.wantResult(c.start(func(flow *Workflow) (any, error) {
			var branches []*Handle[string]
			finished := 0 // the race detector checks that branches need no lock
			for i, name := range []string{"a", "b", "c"} {
				delay, name := time.Duration(2-i)*10*time.Millisecond, name
				branches = append(branches, Spawn(flow, func(flow *Workflow) (string, error) {
					defer func() { finished++ }()
					first, _ := Step(flow, "s", func() (string, error) { time.Sleep(delay); return name, nil }, nil)
					second, _ := ChildWith[string](flow, "echo", first+"1")
					return c.effect(flow, second+"2")
				}))
			}
			var values []any
			for _, branch := range branches {
				value, err := branch.Result()
				if err != nil {
					return nil, err
				}
				values = append(values, value)
			}
			return append(values, finished), nil
		}), `["a12","b12","c12",3]`)
		effects := c.noted()
		sort.Strings(effects)
		wantEqual(t, effects, []string{"a12", "b12", "c12"})
	})
}

func TestWorkflowRaceKeepsItsWinnerAndTheLoserGoesOn(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *flowCase) {
		job := c.start(func(flow *Workflow) (any, error) {
			offer := func(name string) *Handle[string] {
				return Spawn(flow, func(flow *Workflow) (string, error) {
					_ = flow.Wait(name, 0, nil)
					return c.effect(flow, name)
				})
			}
			slow, fast := offer("slow"), offer("fast")
			first, _ := flow.Select(slow, fast)
			done := slow.Done()
			_ = flow.Wait("go", 0, nil)
			_, _ = slow.Result()
			again, err := flow.Select(slow, fast)
			return []any{first, done, again}, err
		})
		wantEqual(t, job.Signal(c.ctx, "fast", nil), nil)
		c.untilWaiting(job, "go")
		wantEqual(t, job.Signal(c.ctx, "slow", nil), nil)
		until(t, "the loser's step", func() bool { return len(c.noted()) == 2 })
		wantEqual(t, job.Signal(c.ctx, "go", nil), nil)
		c.wantResult(job, `[1,false,1]`)
		wantEqual(t, c.noted(), []string{"fast", "slow"})
	})
}

func TestWorkflowSelectWithdrawsAndResumes(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *flowCase) {
		job := c.start(func(flow *Workflow) (any, error) {
			loser := SignalOf[int](flow, "bid")
			first, _ := flow.Select(loser, flow.Timer(-time.Hour))
			_ = flow.Wait("open", 0, nil)
			bids, closing := []int{first}, flow.Timer(300*time.Millisecond)
			for {
				bid := SignalOf[int](flow, "bid")
				if first, err := flow.Select(bid, closing); err != nil || first == 1 {
					return bids, err
				}
				bids = append(bids, must(bid.Result()))
			}
		})
		c.untilWaiting(job, "open")
		for _, bid := range []any{5, "no number", 7} {
			wantEqual(t, job.Signal(c.ctx, "bid", bid), nil)
		}
		wantEqual(t, job.Signal(c.ctx, "open", nil), nil)
		c.wantResult(job, `[1,5,7]`)
	})
}

func TestWorkflowCancelsHandles(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *flowCase) {
		c.wantResult(c.start(func(flow *Workflow) (any, error) {
			timer, child := flow.Timer(time.Hour), ChildOf[int](flow, "unserved", nil)
			nested := Spawn(flow, func(flow *Workflow) (bool, error) {
				_, err := Spawn(flow, func(flow *Workflow) (any, error) { return nil, flow.Sleep(time.Hour) }).Result()
				_, cleanup := c.effect(flow, "cleanup")
				return errors.Is(err, ErrCancelled), cleanup
			})
			_, _ = flow.Version("all have begun")
			unstarted := Spawn(flow, func(flow *Workflow) (any, error) { return nil, flow.Wait("never", 0, nil) })
			for _, handle := range []AnyHandle{timer, child, nested, unstarted} {
				handle.Cancel()
			}
			_, timerErr := timer.Result()
			_, childErr := child.Result()
			_, unstartedErr := unstarted.Result()
			sawIt, err := nested.Result()
			return []bool{errors.Is(timerErr, ErrCancelled), errors.Is(childErr, ErrRemote),
				errors.Is(unstartedErr, ErrCancelled), sawIt}, err
		}), `[true,true,true,true]`)
		wantEqual(t, c.noted(), []string{"cleanup"})
	})
}

func TestWorkflowCancelEndsTheContextOfAStep(t *testing.T) {
	c := newFlowCase(t)
	began := make(chan struct{})
	c.wantResult(c.start(func(flow *Workflow) (any, error) {
		step := StepOf(flow, "slow", func(ctx context.Context) (string, error) {
			close(began)
			<-ctx.Done()
			return "told", nil
		})
		_, _ = Step(flow, "begun", func() (any, error) { <-began; return nil, nil }, nil)
		step.Cancel()
		return step.Result()
	}), `"told"`)
}

func TestWorkflowUnwindsItsBranchesNewestFirst(t *testing.T) {
	c := newFlowCase(t)
	c.wantResult(c.start(func(flow *Workflow) (any, error) {
		for _, name := range []string{"old", "new"} {
			name := name
			Spawn(flow, func(flow *Workflow) (any, error) {
				c.note(fmt.Sprint(name, " ", flow.Wait(name, 0, nil) == ErrSuspended))
				return c.effect(flow, "too late")
			})
		}
		value, err := c.effect(flow, "step")
		Spawn(flow, func(*Workflow) (any, error) { c.note("never begun"); return nil, nil })
		return value, err
	}), `"step"`)
	wantEqual(t, c.noted(), []string{"step", "new true", "old true"})
}

func TestWorkflowRefusesTooManyBranchesAndBadArguments(t *testing.T) {
	c := newFlowCase(t)
	c.wantResult(c.start(func(flow *Workflow) (any, error) {
		var last *Handle[int]
		for i := 0; i <= liveBranchesMax; i++ {
			last = Spawn(flow, func(*Workflow) (int, error) { return 0, nil })
		}
		_, many := last.Result()
		_, none := flow.Select()
		_, null := flow.Select(nil)
		_, name := StepWith(flow, "a\x00", func(context.Context) (int, error) { return 0, nil }, tries[int](1))
		_, payload := flow.Select(ChildOf[int](flow, "echo", func() {}))
		refused := []bool{errors.Is(many, ErrLimitExceeded)}
		for _, err := range []error{none, null, name, payload, flow.Defer("undo", nil)} {
			refused = append(refused, errors.Is(err, ErrInvalidArgument))
		}
		return refused, nil
	}), `[true,true,true,true,true,true]`)
}

func TestWorkflowCallsThatOverlapWorkWithDistinctNames(t *testing.T) {
	c := newFlowCase(t)
	handler := func(flow *Workflow) (any, error) {
		var running, together sync.WaitGroup
		values := make([]string, 3)
		running.Add(2)
		together.Add(2)
		for i, name := range []string{"a", "b"} {
			go func(i int, name string) {
				defer running.Done()
				values[i], _ = Step(flow, name, func() (string, error) {
					together.Done()
					together.Wait()
					return name, nil
				}, nil)
			}(i, name)
		}
		running.Wait()
		err := flow.Sleep(time.Millisecond)
		values[2], _ = Step(flow, "outer", func() (string, error) { return c.effect(flow, "inner") }, nil)
		return values, err
	}
	for kind, policy := range map[string]ChangePolicy{"lenient": RunOnChange, "strict": PauseOnChange} {
		c.serve(kind, policy, handler)
		c.wantResult(c.submit(kind), `["a","b","inner"]`)
	}
}

func TestWorkflowStepsOfAMapRunOnceInAnyOrder(t *testing.T) {
	c := newFlowCase(t)
	c.wantResult(c.start(func(flow *Workflow) (any, error) {
		prices := map[string]int{"a": 1, "b": 2, "c": 3, "d": 4}
		for name, price := range prices {
			prices[name], _ = Step(flow, name, func() (int, error) { c.note(name); return 2 * price, nil }, nil)
		}
		for replay := 0; replay < 5; replay++ {
			if err := flow.Sleep(time.Millisecond); err != nil {
				return nil, err
			}
		}
		return prices, nil
	}), `{"a":2,"b":4,"c":6,"d":8}`)
	wantEqual(t, len(c.noted()), 4)
}

func TestWorkflowWaitDecodesIntoAPreparedValue(t *testing.T) {
	c := newFlowCase(t)
	job := c.start(func(flow *Workflow) (any, error) {
		into := &ownFormat{items: map[string]int{"a": 1}}
		var prepared interface{ MarshalJSON() ([]byte, error) } = into
		return into, flow.Wait("items", 0, &prepared)
	})
	wantEqual(t, job.Signal(c.ctx, "items", map[string]any{"refused": 2, "z": "text"}), nil)
	wantEqual(t, job.Signal(c.ctx, "items", map[string]int{"b": 2}), nil)
	c.wantResult(job, `{"a":1,"b":2}`)
}

func TestWorkflowCallsThatOverlapAndShareANamePauseAStrictRunAndNameTheLine(t *testing.T) {
	c := newFlowCase(t)
	c.serve("parents-flow", PauseOnChange, func(flow *Workflow) (any, error) {
		wait := func(*Workflow) (any, error) { return nil, flow.Wait("same", 0, nil) }
		return flow.Select(Spawn(flow, wait), Spawn(flow, wait))
	})
	c.serve("nested", PauseOnChange, func(flow *Workflow) (any, error) {
		return Step(flow, "same", func() (int, error) { return Step(flow, "same", func() (int, error) { return 1, nil }, nil) }, nil)
	})
	for _, job := range []*Job{c.submit("parents-flow"), c.submit("nested")} {
		until(t, "the pause", func() bool { return must(job.Info(c.ctx)).Error != "" })
		wantPart(t, must(job.Info(c.ctx)).Error, "workflow_handle_test.go:")
		wantEqual(t, must(job.Info(c.ctx)).State, "delayed")
	}
}

type flowLedger struct{ Total int }

func (l *flowLedger) Add(_ context.Context, amount int) (int, error) {
	if amount < 0 {
		return 0, errors.New("negative")
	}
	l.Total += amount
	return l.Total, nil
}

func TestWorkflowCallsActorsSignalsOthersAndPublishesValues(t *testing.T) {
	inBothModes(t, func(t *testing.T, c *flowCase) {
		must(c.node.Actors().Register(c.ctx, "ledger", func() any { return &flowLedger{} }))
		c.serve("peer", PauseOnChange, func(flow *Workflow) (any, error) { return SignalOf[int](flow, "total").Result() })
		peer := c.submit("peer")
		c.serve("flow", PauseOnChange, func(flow *Workflow) (any, error) {
			var total int
			var order struct{ Count, Price int }
			ledger := flow.Actor("ledger", "ada")
			_ = ledger.Call("add", nil, 2)
			refused := ledger.Call("add", nil, -1)
			_ = ledger.Call("add", &total, 3)
			_ = flow.Signal(peer.ID, "total", total)
			_ = flow.Set("total", total)
			late := flow.Wait("never", -time.Second, nil)
			err := flow.Wait("order", time.Hour, &order)
			return []any{errors.Is(refused, ErrRemote), errors.Is(late, ErrDeadlineExceeded), order}, err
		})
		jobs := c.node.Jobs()
		must(jobs.SubmitWith(c.ctx, "flow", nil, SubmitOptions{DedupID: "order-7"}))
		wantEqual(t, must(jobs.Find(c.ctx, "flow", "other")) == nil, true)
		job := must(jobs.Find(c.ctx, "flow", "order-7"))
		c.untilWaiting(job, "order")
		until(t, "the deadline", func() bool { return must(job.Waits(c.ctx))[0].Until.After(time.Now()) })
		var total int
		wantEqual(t, []any{must(job.Get(c.ctx, "total", &total)), must(job.Get(c.ctx, "other", &total))}, []any{true, false})
		wantEqual(t, total, 5)
		wantEqual(t, job.Signal(c.ctx, "order", map[string]any{"Count": 9, "Price": "high"}), nil)
		wantEqual(t, job.Signal(c.ctx, "order", map[string]any{"Price": 4}), nil)
		c.wantResult(job, `[true,true,{"Count":0,"Price":4}]`)
		c.wantResult(peer, "5")
	})
}

func TestWorkflowFinishesARunOfAnEarlierRelease(t *testing.T) {
	c := newFlowCase(t)
	job := c.submit("flow")
	old := must(apiJobsWork(c.ctx, c.node, "flow", JobWorkerOptions{Concurrency: 1}, apiJobsWorkOptions{workflow: true}))
	requests := make(chan apiJobsRequest, 4)
	go receive("an old worker", old, apiJobsWorkerNext, func(request apiJobsRequest) { requests <- request })
	token := (<-requests).token
	step := must(apiJobsWorkerStep(c.ctx, old, token, "effect", false))
	wantEqual(t, apiJobsWorkerRecord(c.ctx, old, token, step.key, []byte(`"old"`), true), nil)
	must(apiJobsWorkerWait(c.ctx, old, token, "go", 0))
	wantEqual(t, apiJobsWorkerFailTraced(old, token, "suspended", "", false, false), nil)
	old.close()

	c.serve("flow", PauseOnChange, func(flow *Workflow) (any, error) {
		first, _ := c.effect(flow, "new")
		_ = flow.Wait("go", 0, nil)
		line, _ := Step(flow, "lossy", func() (receiptLine, error) { return receiptLine{"tea", 3}, nil }, nil)
		last, err := Spawn(flow, func(flow *Workflow) (string, error) { return c.effect(flow, "branch") }).Result()
		return []string{first, line.Name, last}, err
	})
	wantEqual(t, job.Signal(c.ctx, "go", nil), nil)
	c.wantResult(job, `["old","tea","branch"]`)
}

func TestWorkflowReturnsWhenItsNodeCloses(t *testing.T) {
	c := newFlowCase(t)
	c.start(func(flow *Workflow) (any, error) {
		defer c.note("returned")
		return StepOf(flow, "slow", func(ctx context.Context) (any, error) {
			c.note("began")
			<-ctx.Done()
			return nil, ctx.Err()
		}).Result()
	})
	until(t, "the step", func() bool { return len(c.noted()) == 1 })
	wantEqual(t, c.node.Close(c.ctx), nil)
	until(t, "the handler", func() bool { return len(c.noted()) == 2 })
}
