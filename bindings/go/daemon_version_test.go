package aspen

import (
	"context"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func awaitPhase(t *testing.T, daemon *DaemonHandle, phase string) (info DaemonInfo) {
	t.Helper()
	until(t, phase, func() bool { info = must(daemon.Info(background(t))); return info.Phase == phase })
	return info
}

func TestDaemonReplayThatDiffersWaitsForAccept(t *testing.T) {
	ctx, node := background(t), embedded(t)
	brief, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	wantCode(t, errorOf(node.Daemons().Spawn(brief, "account", "a", WaitForHost())), ErrDeadlineExceeded)
	must(node.Daemons().RegisterVersion(ctx, "account", 7, func() Daemon {
		account := &counter{}
		account.observe = func(ctx context.Context, event DaemonEvent) {
			if event.Replaying {
				account.total--
			}
		}
		return account
	}))
	account := must(node.Daemons().Spawn(ctx, "account", "a", WaitForHost()))
	wantTotal(t, account, 10, 10)
	must(node.Admin().Force(ctx, "restart", ForceOptions{Target: "a"}))
	if info := awaitPhase(t, account, "diverged"); info.Version != 7 || !strings.Contains(info.Problem, "event 1") {
		t.Fatalf("got %+v", info)
	}
	must(node.Admin().Force(ctx, "accept", ForceOptions{Target: "a"}))
	awaitPhase(t, account, "running")
	wantTotal(t, account, 10, 19)
}

// Version 1 counted in hundreds.
type cents struct {
	counter
	restoredVersion uint32
}

func (c *cents) SetRestoredVersion(version uint32) { c.restoredVersion = version }

func (c *cents) Restore(state []byte) (err error) {
	if c.total, err = strconv.Atoi(string(state)); c.restoredVersion == 1 {
		c.total *= 100
	}
	return err
}

func TestDaemonRestoresAnotherVersion(t *testing.T) {
	ctx, daemons := background(t), embedded(t).Daemons()
	first := must(daemons.RegisterVersion(ctx, "account", 1, newCounter))
	account := must(daemons.Spawn(ctx, "account", "a"))
	wantTotal(t, account, 5, 5)
	first.Close()
	must(daemons.WithCompatible(1, 3).RegisterVersion(ctx, "account", 2, func() Daemon { return &cents{} }))
	wantTotal(t, account, 1, 501)
}

func TestDaemonReplaysThatCallEachOtherBothEnd(t *testing.T) {
	ctx, node := background(t), embedded(t)
	other, both := map[string]string{"a": "b", "b": "a"}, make(chan struct{})
	var replays atomic.Int32
	must(node.Daemons().Register(ctx, "asking", func() Daemon {
		return &counter{observe: func(ctx context.Context, event DaemonEvent) {
			if string(event.Data) != "1" {
				return
			}
			if event.Replaying {
				if replays.Add(1) == 2 {
					close(both)
				}
				<-both
			}
			ctx, cancel := context.WithTimeout(ctx, time.Hour)
			defer cancel()
			_, _ = must(node.Daemons().Get(ctx, other[event.Daemon])).Call(ctx, []byte("0")) // one call of the cycle fails
		}}
	}))
	a, b := must(node.Daemons().Spawn(ctx, "asking", "a")), must(node.Daemons().Spawn(ctx, "asking", "b"))
	wantTotal(t, a, 1, 1)
	wantTotal(t, b, 1, 1)
	for name := range other {
		must(node.Admin().Force(ctx, "restart", ForceOptions{Target: name}))
	}
	wantTotal(t, a, 2, 3)
	wantTotal(t, b, 2, 3)
}
