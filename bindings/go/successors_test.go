package aspen

import (
	"testing"
)

func wantMadeAgain(t *testing.T, errs ...error) {
	t.Helper()
	for _, err := range errs {
		wantFailure(t, err, ErrNotFound, "deleted and made again")
	}
}

func TestOldDaemonHandleIsRefused(t *testing.T) {
	everywhere(t, func(t *testing.T, host, user *Node) {
		ctx, daemons, one := background(t), user.Daemons(), []byte("1")
		must(host.Daemons().Register(ctx, "counter", newCounter))
		must(daemons.Spawn(ctx, "counter", "other"))
		scope := must(user.Scope(ctx, ScopeOptions{}))
		scoped := must(scope.Spawn(ctx, "counter", "d"))
		wantEqual(t, scope.Close(ctx), nil)
		old, byName := must(daemons.Spawn(ctx, "counter", "d")), must(daemons.Get(ctx, "d"))
		wantTotal(t, old, 1, 1)
		wantEqual(t, byName.Stop(ctx), nil)
		wantTotal(t, must(host.Daemons().Spawn(ctx, "counter", "d")), 5, 5)
		wantMadeAgain(t, errorOf(old.Call(ctx, one)), old.Send(ctx, one), old.WithHeaders(nil).Send(ctx, one),
			old.Subscribe(ctx, "news"), errorOf(old.Migrate(ctx, "")), errorOf(old.Info(ctx)),
			errorOf(old.Statistics(ctx)), errorOf(old.Snapshot(ctx)), errorOf(old.SnapshotToBlob(ctx, BlobOptions{})),
			errorOf(old.Quarantined(ctx)), old.Discard(ctx, 1), errorOf(old.Exits(ctx)), old.Kill(ctx, ""),
			old.Resume(ctx), old.Link(ctx, "other"), old.LinkTrapping(ctx, "other"), old.Unlink(ctx, "other"),
			old.Monitor(ctx, "other"), old.Demonitor(ctx, "other"), old.Stop(ctx), scoped.Stop(ctx))
		wantTotal(t, byName, 0, 5)
	})
}

func TestOldGroupHandleIsRefused(t *testing.T) {
	everywhere(t, func(t *testing.T, host, user *Node) {
		ctx, daemons, one, child := background(t), user.Daemons(), []byte("1"), Child{Kind: "counter", Name: "0"}
		must(host.Daemons().Register(ctx, "counter", newCounter))
		for _, create := range []func() (*DaemonGroup, error){
			func() (*DaemonGroup, error) { return daemons.Supervise(ctx, "g", []Child{child}, SupervisorOptions{}) },
			func() (*DaemonGroup, error) {
				return daemons.ReplicaGroup(ctx, "counter", "g", 1, DaemonGroupOptions{})
			},
		} {
			old, byName := must(create()), must(daemons.Group(ctx, "g"))
			wantEqual(t, must(daemons.Group(ctx, "g")).Stop(ctx), nil)
			must(create())
			wantMadeAgain(t, errorOf(old.Call(ctx, one)), old.Send(ctx, one), old.WithKey("k").Send(ctx, one),
				old.WithHeaders(nil).Send(ctx, one), errorOf(old.Info(ctx)), errorOf(old.Members(ctx)),
				old.Resize(ctx, 2), old.Add(ctx, child), old.Remove(ctx, "0"), old.Resume(ctx), old.Stop(ctx))
			wantEqual(t, byName.Stop(ctx), nil)
		}
	})
}
