//go:build cgo

package aspen

import (
	"context"
	"testing"
	"time"
)

type controlledCounter struct {
	counter
	controls chan DaemonEventKind
}

func (c *controlledCounter) OnControl(_ context.Context, event DaemonEvent) { c.controls <- event.Kind }

func TestDaemonEffects(t *testing.T) {
	ctx := background(t)
	host, user := memberAndClient(t)
	daemons := user.Daemons()
	outputs, controls, proceed := make(chan DaemonOutput, 8), make(chan DaemonEventKind, 8), make(chan struct{})
	observe := func(_ context.Context, event DaemonEvent) {
		switch {
		case event.Daemon == "slow":
			<-proceed
		case event.Source == "ticker":
			outputs <- DaemonOutput{event.Cause, event.Data}
		case event.Kind == DaemonTimer:
			wantEqual(t, event.Send("sink", event.Data), nil)
			wantEqual(t, event.Send("sink", event.Data), nil)
			wantEqual(t, event.CancelTimer(event.Source), nil)
		case event.Daemon == "ticker":
			wantEqual(t, event.SetTimer("tick", -time.Second, time.Hour, event.Data), nil)
		}
	}
	must(host.Daemons().Register(ctx, "k", func() Daemon { return &controlledCounter{counter{observe: observe}, controls} }))

	sink := must(daemons.Spawn(ctx, "k", "sink", FromSnapshot([]byte("5")), RestartOnError(), QuarantineAfter(2)))
	wantFailure(t, errorOf(sink.Call(ctx, []byte("x"))), ErrRemote, "quarantine")
	event := must(sink.Quarantined(ctx))[0]
	wantEqual(t, event.Attempts, 2)
	wantEqual(t, sink.Discard(ctx, event.ID), nil)

	ticker := must(daemons.Spawn(ctx, "k", "ticker", Volatile()))
	wantTotal(t, ticker, 1, 1)
	first, second := <-outputs, <-outputs
	wantEqual(t, must(daemons.Verify(ctx, first, second))[1].Index, uint64(1))
	wantFailure(t, errorOf(daemons.Verify(ctx, second, first)), ErrCorrupt, "order")
	wantEqual(t, must(ticker.Statistics(ctx)).Timers, uint64(0))
	wantEqual(t, string(must(sink.Snapshot(ctx))), "7")
	wantEqual(t, len(must(sink.SnapshotToBlob(ctx, BlobOptions{Pin: "state"}))), 64)
	wantCode(t, errorOf(sink.SnapshotToBlob(ctx, BlobOptions{Code: "10+6"})), ErrInvalidArgument)

	slow := must(daemons.Spawn(ctx, "k", "slow", Mailbox(1), RejectWhenFull()))
	wantEqual(t, slow.Send(ctx, []byte("1")), nil)
	wantFailure(t, slow.Send(ctx, []byte("1")), ErrBackpressure, "mailbox")
	close(proceed)
	wantEqual(t, <-controls, DaemonBackpressureOn)
}

func TestAnInvalidNameFailsTheEventAlthoughItsErrorIsIgnored(t *testing.T) {
	ctx, daemons := background(t), embedded(t).Daemons()
	observe := func(_ context.Context, event DaemonEvent) { _ = event.Publish("a\x00b", nil) }
	must(daemons.Register(ctx, "k", func() Daemon { return &counter{observe: observe} }))
	wantFailure(t, errorOf(must(daemons.Spawn(ctx, "k", "d")).Call(ctx, []byte("1"))), ErrRemote, "NUL")
}

func TestDaemonCannotIssueOperatorCommands(t *testing.T) {
	ctx := background(t)
	host, user := memberAndClient(t)
	refusals := make(chan error, 3)
	observe := func(ctx context.Context, _ DaemonEvent) {
		refusals <- host.Daemons().Cordon(ctx, host.ID())
		refusals <- errorOf(host.RemoveMember(ctx, host.ID()))
		refusals <- errorOf(host.TransferLeadership(ctx, ""))
	}
	must(host.Daemons().Register(ctx, "k", func() Daemon { return &counter{observe: observe} }))
	wantTotal(t, must(user.Daemons().Spawn(ctx, "k", "d")), 1, 1)
	for i := 0; i < cap(refusals); i++ {
		wantFailure(t, <-refusals, ErrPermissionDenied, "operator commands")
	}
}

func TestADaemonFollowsALogAndAFailedRecordIsRetried(t *testing.T) {
	ctx := background(t)
	host, user := memberAndClient(t)
	must(host.Daemons().Register(ctx, "k", func() Daemon { return &counter{} }))
	daemon := must(user.Daemons().Spawn(ctx, "k", "c"))
	must(user.EventLog("numbers").AppendMany(ctx, [][]byte{[]byte("1"), []byte("2"), []byte("x")}))
	wantEqual(t, daemon.Follow(ctx, "numbers", 1), nil)
	for id := uint64(1); id <= 2; id++ {
		for len(must(daemon.Quarantined(ctx))) == 0 {
			time.Sleep(time.Millisecond)
		}
		wantEqual(t, daemon.Retry(ctx, id), nil)
	}
	wantTotal(t, daemon, 0, 2)
}
