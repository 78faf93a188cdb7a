//go:build cgo

package aspen

import (
	"context"
	"strconv"
	"sync/atomic"
	"testing"
	"time"
)

type lateActor struct {
	tallyActor
	hangs *atomic.Bool
}

func (a *lateActor) Forward(ctx context.Context, id string) error {
	return CurrentActor(ctx).Tell("late", id, "add_late", 2)
}

func (a *lateActor) AddLate(ctx context.Context, count int) (int, error) {
	if a.hangs.Load() {
		<-ctx.Done()
	}
	return a.AddMore(ctx, count)
}

func TestActorDeadLettersKeysAndRepair(t *testing.T) {
	ctx := background(t)
	host, user := memberAndClient(t)
	actors := user.Actors()
	var hangs atomic.Bool
	hangs.Store(true)
	options := ActorOptions{MethodTimeouts: map[string]time.Duration{"AddLate": 200 * time.Millisecond}, IdleExpiry: time.Hour}
	must(host.Actors().Register(ctx, "late", func() any { return &lateActor{hangs: &hangs} }, options))
	must(actors.Call(ctx, "late", "a", "forward", "b"))
	must(actors.Call(ctx, "late", "a", "forward", "b"))
	var letters []ActorDeadLetter
	for len(letters) < 2 {
		time.Sleep(10 * time.Millisecond)
		letters = must(actors.DeadLetters(ctx, "late", ""))
	}
	wantEqual(t, string(letters[0].Arguments)+letters[0].Sender, "[2]late/a")
	wantEqual(t, must(actors.DeadLetters(ctx, "", letters[0].Name))[0].Name, letters[1].Name)
	wantFailure(t, actors.Retry(ctx, letters[0].Name), ErrDeadlineExceeded, "200 ms")
	hangs.Store(false)
	wantEqual(t, actors.Retry(ctx, letters[0].Name), nil)
	wantEqual(t, actors.Discard(ctx, letters[1].Name), nil)
	for i := 0; i < 2; i++ {
		wantEqual(t, string(must(actors.WithIdempotencyKey("k").Call(ctx, "late", "b", "add_more", 1)).Data), "3")
	}
	wantEqual(t, actors.SetState(ctx, "late", "b", []byte(`{"total":10}`)), nil)
	wantEqual(t, must(CallActor[int](ctx, user, "late", "b", "add_more", 1)), 11)
}

type textActor struct{ text string }

func (a *textActor) Set(_ context.Context, text string) error {
	a.text = text
	return nil
}

func (a *textActor) Snapshot() ([]byte, error) { return []byte(a.text), nil }

func (a *textActor) Restore(state []byte) error {
	a.text = string(state)
	return errorOf(strconv.Atoi(a.text))
}

func TestActorSnapshotThatCannotBeRestored(t *testing.T) {
	ctx := background(t)
	host, _ := memberAndClient(t)
	must(host.Actors().Register(ctx, "text", func() any { return &textActor{} }))
	wantFailure(t, errorOf(host.Actors().Call(ctx, "text", "a", "set", "x")), ErrRemote, "would not load again")
	must(host.Actors().Call(ctx, "text", "a", "set", "1"))
}
