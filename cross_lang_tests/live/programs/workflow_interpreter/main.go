// Command workflow_interpreter runs the programs of random_workflows.py and random_failures.py. Its arguments are TICKET
// and KIND.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"aspen"
)

func milliseconds(number any) time.Duration {
	return time.Duration(number.(float64) * float64(time.Millisecond))
}

func effect(ctx context.Context, flow *aspen.Workflow, label string) {
	step := aspen.CurrentStep(ctx)
	fmt.Println("effect", flow.ID, label, step.Key, step.Attempt)
}

func work(flow *aspen.Workflow, label string, duration time.Duration) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		effect(ctx, flow, label)
		time.Sleep(duration)
		return label, nil
	}
}

func step(flow *aspen.Workflow, label string, duration time.Duration) (string, error) {
	return aspen.StepWith(flow, "s", work(flow, label, duration))
}

var twice = aspen.StepOptions[string]{Policy: aspen.StepPolicy{AttemptsMax: 2, Backoff: time.Millisecond}}

func failing(flow *aspen.Workflow, label string, failures uint32, options aspen.StepOptions[string]) (string, error) {
	return aspen.StepWith(flow, "s", func(ctx context.Context) (string, error) {
		if effect(ctx, flow, label); aspen.CurrentStep(ctx).Attempt <= failures {
			return "", errors.New("flaky")
		}
		return label, nil
	}, options)
}

func undone(flow *aspen.Workflow, label string) (string, error) {
	return failing(flow, label, 0, aspen.StepOptions[string]{Compensate: func(ctx context.Context, value string) error {
		effect(ctx, flow, "undo-"+value)
		return nil
	}})
}

func try(flow *aspen.Workflow, body, handler []any, raises bool, cleanup []any) (value any, err error) {
	defer func() {
		if _, failed := evaluate(flow, cleanup); failed != nil {
			value, err = nil, failed
		}
	}()
	value, err = evaluate(flow, body)
	var failed *aspen.StepError
	if !errors.As(err, &failed) && !errors.Is(err, aspen.ErrRemote) {
		return value, err
	}
	value, again := evaluate(flow, handler)
	if again == nil && raises {
		return nil, err
	}
	return []any{"caught", value}, again
}

func drain(flow *aspen.Workflow, closes bool) (late []any, err error) {
	if late = []any{}; closes {
		err = flow.CloseSignals()
	}
	for err == nil {
		var value any
		if err = flow.Wait("late", -1, &value); err == nil {
			late = append(late, value)
		}
	}
	if errors.Is(err, aspen.ErrDeadlineExceeded) {
		return late, nil
	}
	return nil, err
}

func flaky(flow *aspen.Workflow, label string, failures uint32) (string, error) {
	value, err := failing(flow, label, failures, twice)
	var failed *aspen.StepError
	if errors.As(err, &failed) {
		return "failed", nil
	}
	return value, err
}

func spawnAll(flow *aspen.Workflow, nodes []any) (branches []*aspen.Handle[any]) {
	for _, node := range nodes {
		node := node.([]any)
		branches = append(branches, aspen.Spawn(flow, func(flow *aspen.Workflow) (any, error) { return evaluate(flow, node) }))
	}
	return branches
}

func collect[T any](items []T, valueOf func(T) (any, error)) ([]any, error) {
	values := []any{}
	for _, item := range items {
		value, err := valueOf(item)
		if err != nil {
			return nil, err
		}
		values = append(values, value)
	}
	return values, nil
}

func race(flow *aspen.Workflow, label string, nodes []any) (any, error) {
	branches := spawnAll(flow, nodes)
	var handles []aspen.AnyHandle
	for _, branch := range branches {
		handles = append(handles, branch)
	}
	first, err := flow.Select(handles...)
	if err != nil {
		return nil, err
	}
	if _, err := step(flow, fmt.Sprint(label, "=", first), 0); err != nil {
		return nil, err
	}
	value, err := branches[first].Result()
	return []any{first, value}, err
}

func signalOrTimer(flow *aspen.Workflow, label string, timeout time.Duration) (string, error) {
	first, err := flow.Select(aspen.SignalOf[any](flow, label), flow.Timer(timeout))
	if err != nil {
		return "", err
	}
	name := []string{"signal", "timer"}[first]
	_, err = step(flow, label+"="+name, 0)
	return name, err
}

func handled(flow *aspen.Workflow, label string, count int) ([]int, error) {
	var items []int
	err := aspen.On(flow, label, func(flow *aspen.Workflow, item int) (int, error) {
		if _, err := step(flow, fmt.Sprint(label, "#", item), time.Millisecond); err != nil {
			return 0, err
		}
		items = append(items, item)
		return len(items), nil
	})
	if err == nil {
		_, err = flow.Condition(func() bool { return len(items) >= count }, 0)
	}
	return items, err
}

func remind(flow *aspen.Workflow, label string, duration time.Duration) (string, error) {
	slow := aspen.StepOf(flow, "s", work(flow, label, duration))
	first, err := flow.Select(slow, flow.Timer(time.Millisecond))
	if err != nil {
		return "", err
	}
	if _, err := step(flow, label+"="+[]string{"step", "timer"}[first], 0); err != nil {
		return "", err
	}
	return slow.Result()
}

func faulty(flow *aspen.Workflow, label string, isAwaited bool) (string, error) {
	branch := aspen.Spawn(flow, func(*aspen.Workflow) (any, error) { return nil, errors.New(label) })
	_, err := step(flow, label, 0)
	if isAwaited {
		_, _ = branch.Result()
	}
	return label, err
}

func evaluate(flow *aspen.Workflow, node []any) (value any, err error) {
	switch node[0] {
	case "step":
		return step(flow, node[1].(string), milliseconds(node[2]))
	case "flaky":
		return flaky(flow, node[1].(string), uint32(node[2].(float64)))
	case "fails":
		return failing(flow, node[1].(string), uint32(node[2].(float64)), twice)
	case "bare":
		return failing(flow, node[1].(string), uint32(node[2].(float64)), aspen.StepOptions[string]{})
	case "undo":
		return undone(flow, node[1].(string))
	case "try":
		return try(flow, node[1].([]any), node[2].([]any), node[3].(bool), node[4].([]any))
	case "drain":
		return drain(flow, node[1].(bool))
	case "bug":
		if os.Getenv("RELEASE") == "broken" {
			err = errors.New("the order has no region")
		}
	case "sleep":
		return "slept", flow.Sleep(milliseconds(node[1]))
	case "child":
		err = flow.Child("echo", node[1], &value)
	case "signal":
		err = flow.Wait(node[1].(string), 0, &value)
	case "call":
		err = flow.Actor("ledger", flow.ID).Call("add", &value, node[1])
	case "seq":
		return collect(node[1:], func(inner any) (any, error) { return evaluate(flow, inner.([]any)) })
	case "all":
		return collect(spawnAll(flow, node[1:]), (*aspen.Handle[any]).Result)
	case "race":
		return race(flow, node[1].(string), node[2:])
	case "select":
		return signalOrTimer(flow, node[1].(string), milliseconds(node[2]))
	case "handler":
		return handled(flow, node[1].(string), int(node[2].(float64)))
	case "remind":
		return remind(flow, node[1].(string), milliseconds(node[2]))
	case "until":
		return flow.Condition(func() bool { return false }, milliseconds(node[1]))
	case "faulty":
		return faulty(flow, node[1].(string), node[2].(bool))
	default:
		err = &aspen.PermanentError{Err: fmt.Errorf("unknown node %v", node[0])}
	}
	return value, err
}

func main() {
	ctx := context.Background()
	node, err := aspen.Connect(ctx, os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close(ctx)
	options := aspen.JobWorkerOptions{Concurrency: 32, Lease: 2 * time.Second, OnChange: aspen.PauseOnChange}
	run := func(_ context.Context, flow *aspen.Workflow, program []any) (any, error) {
		return evaluate(flow, program)
	}
	if _, err := node.Jobs().Workflow(ctx, os.Args[2], options, aspen.TypedWorkflow(run)); err != nil {
		log.Fatal(err)
	}
	fmt.Println("ready")
	_, _ = io.Copy(io.Discard, os.Stdin)
}
