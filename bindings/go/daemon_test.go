package aspen

import (
	"context"
	"errors"
	"runtime"
	"strconv"
	"testing"
)

type counter struct {
	total   int
	observe func(context.Context, DaemonEvent)
}

func newCounter() Daemon { return &counter{} }

func (c *counter) Process(ctx context.Context, event DaemonEvent) ([]byte, error) {
	if c.observe != nil {
		c.observe(ctx, event)
	}
	c.total += must(strconv.Atoi(string(event.Data)))
	return c.Snapshot()
}

func (c *counter) Snapshot() ([]byte, error) { return []byte(strconv.Itoa(c.total)), nil }

func (c *counter) Restore(state []byte) (err error) {
	c.total, err = strconv.Atoi(string(state))
	return err
}

type unrestorable struct{ counter }

func (*unrestorable) Restore([]byte) error { return errors.New("bad state") }

func wantTotal(t *testing.T, daemon *DaemonHandle, add, total int) {
	t.Helper()
	reply, err := daemon.Call(background(t), []byte(strconv.Itoa(add)))
	wantEqual(t, err, nil)
	wantEqual(t, string(reply), strconv.Itoa(total))
}

func TestDaemonLifecycle(t *testing.T) {
	everywhere(t, func(t *testing.T, host, user *Node) {
		ctx, daemons := background(t), user.Daemons()
		events := make(chan DaemonEvent, 8)
		must(host.Daemons().Register(ctx, "counter", func() Daemon {
			return &counter{observe: func(ctx context.Context, event DaemonEvent) {
				must(host.KV().Get(ctx, []byte("k")))
				events <- event
			}}
		}))
		must(daemons.Spawn(ctx, "counter", "visits"))
		visits := must(daemons.Get(ctx, "visits"))
		wantEqual(t, visits.Send(ctx, []byte("1")), nil)
		first := <-events
		wantEqual(t, []any{first.Daemon, string(first.Data), first.Position}, []any{"visits", "1", uint64(1)})
		wantEqual(t, visits.Subscribe(ctx, "pages/>"), nil)
		wantEqual(t, user.Publish(ctx, "pages/home", []byte("2")), nil)
		wantEqual(t, (<-events).Channel, "pages/home")
		wantTotal(t, visits, 3, 6)
		wantEqual(t, must(daemons.List(ctx)),
			[]DaemonInfo{{Name: "visits", Kind: "counter", Host: host.ID(), Epoch: 1, Phase: "running",
				Subscriptions: []string{"pages/>"}}})
		wantEqual(t, visits.Stop(ctx), nil)
		wantFailure(t, errorOf(daemons.Get(ctx, "visits")), ErrNotFound, "visits")
	})
}

func TestDaemonMigratesUnderLoadOrStays(t *testing.T) {
	ctx := background(t)
	a, b := memberAndClient(t)
	must(a.Daemons().Register(ctx, "counter", newCounter))
	broken := must(b.Daemons().Register(ctx, "counter", func() Daemon { return &unrestorable{} }))
	visits := must(a.Daemons().Spawn(ctx, "counter", "visits", OnNode(a.ID())))
	wantTotal(t, visits, 1, 1)
	wantFailure(t, errorOf(visits.Migrate(ctx, b.ID())), ErrRemote, "bad state")
	before := must(visits.Info(ctx))
	wantEqual(t, before.Host, a.ID())
	broken.Close()
	must(b.Daemons().Register(ctx, "counter", newCounter))

	done := make(chan Migration, 1)
	go func() { done <- must(visits.Migrate(ctx, "")) }()
	total := 2
	for ; len(done) == 0; total++ {
		wantTotal(t, visits, 1, total)
	}
	wantTotal(t, visits, 1, total)
	if moved := <-done; moved.Host != b.ID() || moved.Epoch <= before.Epoch || moved.Pause <= 0 {
		t.Fatalf("got %+v after %+v", moved, before)
	}
}

func TestDaemonFaultsAreContained(t *testing.T) {
	ctx, daemons := background(t), embedded(t).Daemons()
	wantFailure(t, errorOf(daemons.Spawn(ctx, "absent", "d")), ErrNotFound, "absent")
	must(daemons.Register(ctx, "nil", func() Daemon { return nil }))
	wantFailure(t, errorOf(daemons.Spawn(ctx, "nil", "d")), ErrRemote, "no daemon")

	hung := make(chan context.Context, 1)
	must(daemons.Register(ctx, "k", func() Daemon {
		return &counter{observe: func(instance context.Context, event DaemonEvent) {
			switch string(event.Data) {
			case "hang":
				hung <- instance
				<-ctx.Done()
			case "exit":
				runtime.Goexit()
			}
		}}
	}))
	stuck, other := must(daemons.Spawn(ctx, "k", "stuck")), must(daemons.Spawn(ctx, "k", "other"))
	wantEqual(t, stuck.Send(ctx, []byte("hang")), nil)
	instance := <-hung
	wantFailure(t, errorOf(other.Call(ctx, []byte("x"))), ErrRemote, "panic: ")
	wantFailure(t, errorOf(other.Call(ctx, []byte("exit"))), ErrRemote, "exited")
	wantTotal(t, other, 1, 1)
	wantEqual(t, stuck.Stop(ctx), nil)
	until(t, "the instance's context", func() bool { return instance.Err() != nil })
}
