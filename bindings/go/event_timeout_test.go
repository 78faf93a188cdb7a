package aspen

import (
	"context"
	"testing"
	"time"
)

func TestAnEventThatHangsIsQuarantined(t *testing.T) {
	everywhere(t, func(t *testing.T, host, user *Node) {
		ctx, cancelled := background(t), make(chan struct{})
		must(host.Daemons().WithEventTimeout(time.Second).Register(ctx, "counter", func() Daemon {
			return &counter{observe: func(ctx context.Context, event DaemonEvent) {
				if string(event.Data) == "100" {
					<-ctx.Done()
					close(cancelled)
				}
			}}
		}))
		daemon := must(user.Daemons().Spawn(ctx, "counter", "d"))
		wantTotal(t, daemon, 1, 1)
		wantFailure(t, errorOf(daemon.Call(ctx, []byte("100"))), ErrRemote, "event timeout")
		<-cancelled
		wantTotal(t, daemon, 2, 3)
		wantEqual(t, string(must(daemon.Quarantined(ctx))[0].Data), "100")
	})
}
