package aspen

import (
	"context"
	"strings"
	"testing"
	"time"
)

// noticed is how long after its end a leader knows that a member is gone.
const noticed = 3 * time.Second

func wantLeader(t *testing.T, node *Node, want string) {
	t.Helper()
	if got := leader(t, node); got != want {
		t.Fatalf("%s leads, want %s", got, want)
	}
}

func TestMembersOfThree(t *testing.T) {
	ctx := background(t)
	_, nodes, ticket := network(t, 3)
	client := connect(t, ticket)
	until(t, "a leader", func() bool { return leader(t, client) != "" })
	others := func(than string) (others []*Node) {
		for _, node := range nodes {
			if node.ID() != than {
				others = append(others, node)
			}
		}
		return others
	}
	chosen := others(leader(t, client))[0].ID()
	for i := 0; i < 2; i++ { // the second time it leads already
		if leads, err := client.TransferLeadership(ctx, chosen); err != nil || leads != chosen {
			t.Fatalf("got %q, %v, want %q", leads, err, chosen)
		}
		wantLeader(t, client, chosen)
	}
	anyone, err := client.TransferLeadership(ctx, "")
	if err != nil || anyone == "" || anyone == chosen {
		t.Fatalf("got %q, %v, want another than %q", anyone, err, chosen)
	}
	wantLeader(t, client, anyone)
	_, err = client.TransferLeadership(ctx, client.ID())
	wantCode(t, err, ErrNotFound)

	followers := others(anyone)
	if len(followers) != 2 {
		t.Fatalf("%s leads, which is none of the three", anyone)
	}
	gone, alive := followers[0], followers[1]
	if err := gone.Close(ctx); err != nil {
		t.Fatal(err)
	}
	time.Sleep(noticed)
	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, err = client.RemoveMember(short, alive.ID())
	if failed := wantCode(t, err, ErrDeadlineExceeded); !strings.Contains(failed.Message, "no majority") {
		t.Errorf("got %+v", failed)
	}
	short, cancel = context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, err = client.TransferLeadership(short, gone.ID())
	wantCode(t, err, ErrDeadlineExceeded)
	for _, want := range []bool{true, false} {
		if was, err := client.RemoveMember(ctx, gone.ID()); err != nil || was != want {
			t.Fatalf("got %v, %v, want %v", was, err, want)
		}
	}
	status, err := client.Status(ctx)
	if err != nil || len(status.Members) != 2 {
		t.Fatalf("got %+v, %v, want two members", status, err)
	}
	for _, member := range status.Members {
		if member.NodeID == gone.ID() {
			t.Fatalf("%s is still a member", gone.ID())
		}
	}
	_, err = client.TransferLeadership(ctx, gone.ID())
	wantCode(t, err, ErrNotFound)
	put(t, client.KV(), "k", "v")
}

func TestStatusTellsWhoLagsAndWhoWasRemoved(t *testing.T) {
	ctx := background(t)
	_, nodes, ticket := network(t, 3)
	status := func(node *Node) *Status {
		t.Helper()
		status, err := node.Status(ctx)
		if err != nil || len(status.Members) == 0 {
			t.Fatalf("got %+v, %v", status, err)
		}
		return status
	}
	client := connect(t, ticket)
	put(t, client.KV(), "k", "v")
	until(t, "all to have all", func() bool {
		for _, member := range status(client).Members {
			if member.Lag == nil || *member.Lag != 0 {
				return false
			}
		}
		return true
	})
	for _, node := range nodes {
		for _, member := range status(node).Members {
			if leads := leader(t, client) == node.ID(); leads != (member.Lag != nil) {
				t.Errorf("%s, which leads: %v, tells %+v", node.ID(), leads, member)
			}
		}
	}
	if _, err := client.RemoveMember(ctx, nodes[2].ID()); err != nil {
		t.Fatal(err)
	}
	until(t, "it to know", func() bool { return status(nodes[2]).Role == "removed" })
}

func TestTheOnlyMember(t *testing.T) {
	ctx, node := background(t), embedded(t)
	_, err := node.RemoveMember(ctx, node.ID())
	if failed := wantCode(t, err, ErrInvalidArgument); !strings.Contains(failed.Message, "only voter") {
		t.Errorf("got %+v", failed)
	}
	if leads, err := node.TransferLeadership(ctx, node.ID()); err != nil || leads != node.ID() {
		t.Fatal(leads, err)
	}
	_, err = node.RemoveMember(ctx, "")
	wantCode(t, err, ErrInvalidArgument)
	for _, wrong := range []string{"x", node.ID()[1:], node.ID() + "a", node.ID() + "\x00"} {
		_, err = node.RemoveMember(ctx, wrong)
		wantCode(t, err, ErrInvalidArgument)
		_, err = node.TransferLeadership(ctx, wrong)
		wantCode(t, err, ErrInvalidArgument)
	}
	_, err = node.TransferLeadership(ctx, "")
	wantCode(t, err, ErrNotFound)
	put(t, node.KV(), "k", "v")
}

func TestAForcedRemovalAndTheRecoveryOfALog(t *testing.T) {
	ctx := background(t)
	_, nodes, ticket := network(t, 3)
	client := connect(t, ticket)
	log := client.EventLog("pair")
	holders := must(log.Configure(ctx, EventLogSettings{Replicas: 2})).Nodes
	must(log.Append(ctx, []byte("kept")))
	for _, node := range nodes {
		if node.ID() == holders[0] {
			wantEqual(t, node.Close(ctx), nil)
		}
	}
	wantCode(t, errorOf(client.RemoveMember(ctx, holders[0])), ErrInvalidArgument)
	wantEqual(t, must(client.RemoveMemberWith(ctx, holders[0], RemovalOptions{Force: true})), true)
	found := must(log.Recover(ctx))
	wantEqual(t, found, LogRecovery{holders[1], 1, found.Time, 1, 2, found.Warning})
	wantEqual(t, must(logTexts(t, log, FromOldest())), "kept")
	wantCode(t, client.ForgetGroup(ctx, 7), ErrNotFound)
}

func TestAStoreIsRecoveredAndResized(t *testing.T) {
	ctx := background(t)
	_, nodes, ticket := network(t, 3)
	client := connect(t, ticket)
	store := must(client.CreateStore(ctx, "pair", StoreOptions{Replicas: 2}))
	put(t, store.KV(), "k", "v")
	placed := must(client.Placements(ctx, PlacedStore))[0]
	wantEqual(t, placed.Bytes > 0, true)
	for _, node := range nodes {
		if node.ID() == placed.Nodes[0] {
			wantEqual(t, node.Close(ctx), nil)
		}
	}
	must(client.RemoveMemberWith(ctx, placed.Nodes[0], RemovalOptions{Force: true}))
	found := must(client.RecoverStore(ctx, "pair"))
	wantEqual(t, found, Recovery{placed.Nodes[1], found.Time, 1, 2, found.Warning})
	put(t, store.KV(), "k", "again")
	wantEqual(t, client.SetStoreReplicas(ctx, "pair", 1), nil)
	wantEqual(t, must(client.Placements(ctx, PlacedStore))[0].Replicas, 1)
	wantCode(t, errorOf(client.RecoverGroup(ctx, 7)), ErrNotFound)
	wantEqual(t, len(must(client.Placements(ctx, PlacedGroup))), 0)
}

func TestALogIsPinnedAndListed(t *testing.T) {
	ctx := background(t)
	node := embedded(t)
	must(node.EventLog("orders").Append(ctx, []byte("first")))
	wantEqual(t, node.MoveReplicas(ctx, PlacedLog, "orders", MoveOptions{Leader: node.ID()}), nil)
	listed := must(node.Placements(ctx, PlacedLog))
	wantEqual(t, len(listed), 1)
	wantEqual(t, listed[0].Nodes, []string{node.ID()})
	wantEqual(t, listed[0].PinnedLeader, node.ID())
	wantCode(t, node.MoveReplicas(ctx, PlacedStore, "orders", MoveOptions{Unpin: true}), ErrNotFound)
}
