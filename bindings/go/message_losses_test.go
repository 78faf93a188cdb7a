package aspen

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"
)

func TestAppRetriesAMessageByItsRelease(t *testing.T) {
	for _, row := range []struct {
		release, rule string
		tries         int
	}{{"0.3", "", 1}, {"0.4", "", 2}, {"0.4", "drop", 1}} {
		ctx, node, tried := background(t), embedded(t), make(chan bool, 9)
		app := App{Defaults: row.release}
		fail := func(context.Context, Message, int) error { tried <- true; return errors.New("no database") }
		app.Subscriber("a", OnValue(fail), SubscribeOptions{Group: "g", AttemptsMax: 2, FailedMessages: row.rule})
		startApp(t, &app, node)
		wantEqual(t, node.Publish(ctx, "a", []byte("7")), nil)
		wantEqual(t, errors.Is(node.FlushHandled(ctx), ErrUnavailable), row.tries > 1)
		wantEqual(t, len(tried), row.tries)
	}
}

func TestNackRepeatsAMessageAndGiveUpDropsIt(t *testing.T) {
	ctx, node := background(t), embedded(t)
	subscription := must(node.Subscribe(ctx, "a", SubscribeOptions{Group: "g", Delivery: DeliveryReliable}))
	wantEqual(t, node.Publish(ctx, "a", nil), nil)
	must(subscription.Next(ctx))
	wantEqual(t, subscription.Nack(ctx), nil)
	wantEqual(t, must(subscription.Next(ctx)).Kind, MessageRedelivered)
	wantEqual(t, subscription.GiveUp(ctx), nil)
	wantCode(t, node.FlushHandled(ctx), ErrUnavailable)
}

func TestFlushCanWaitForAnEmptyGroup(t *testing.T) {
	ctx, node := background(t), embedded(t)
	wantEqual(t, node.Publish(ctx, "other", nil), nil)
	subscription := must(node.Subscribe(ctx, "a", SubscribeOptions{Group: "g", Delivery: DeliveryReliable}))
	wantEqual(t, subscription.Drain(ctx), nil)
	wantEqual(t, errorOf(subscription.Next(ctx)), io.EOF)
	wantEqual(t, node.Publish(ctx, "a", nil), nil)
	wantEqual(t, node.FlushWith(ctx, FlushOptions{Handled: true, EmptyGroups: "skip"}), nil)
	brief, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	wantCode(t, node.FlushWith(brief, FlushOptions{Handled: true, EmptyGroups: "wait"}), ErrDeadlineExceeded)
}

func TestNewDataUnderAnOldNumberCanBeRefused(t *testing.T) {
	ctx, log := background(t), embedded(t).EventLog("orders")
	first := []AppendOption{AsProducer("p", 1), ChangedResend("refuse")}
	must(log.Append(ctx, []byte("a"), first...))
	wantEqual(t, must(log.Append(ctx, []byte("a"), first...)), uint64(0))
	wantCode(t, errorOf(log.Append(ctx, []byte("b"), first...)), ErrAlreadyExists)
}

func TestFoldRefusesACheckpointThatWouldChange(t *testing.T) {
	type totals struct {
		Extra map[string]any
		sum   int
	}
	ctx, log := background(t), embedded(t).EventLog("numbers")
	must(log.Append(ctx, nil))
	save := func(name, rule string, state totals) error {
		step := func(totals, EventRecord) (totals, error) { return state, nil }
		fold := must(NewFold(ctx, log, step, totals{}, FoldOptions[totals]{Checkpoint: name, LossyValues: rule}))
		defer fold.Close()
		return errorOf(fold.Checkpoint(ctx))
	}
	wantFailure(t, save("a", "refuse", totals{sum: 500}), ErrRemote, "unexported")
	wantFailure(t, save("a", "refuse", totals{Extra: map[string]any{"n": 1}}), ErrRemote, "another type")
	wantEqual(t, save("a", "refuse", totals{Extra: map[string]any{"n": 1.0}}), nil)
	wantEqual(t, save("b", "warn", totals{sum: 500}), nil)
}
