//go:build cgo

package aspen

import (
	"context"
	"runtime"
	"testing"
	"time"
)

func TestWhatServesIsNotCollected(t *testing.T) {
	ctx := background(t)
	// Such a copy does not keep the Node from its finalizer.
	drop := func(node *Node) *Node {
		copied := &Node{nodeState: node.nodeState, storeHandle: node.storeHandle}
		t.Cleanup(func() { wantEqual(t, copied.Close(ctx), nil) })
		return copied
	}
	member := drop(must(Found(ctx, MemberOptions{Dir: t.TempDir(), Listen: anyPort})))
	ticket := must(member.Ticket(ctx, 0))
	client := func(use func(*Node) error) *Node {
		node := must(Connect(ctx, ticket))
		wantEqual(t, use(node), nil)
		return drop(node)
	}
	serving := []*Node{
		member,
		drop(must(ConnectWith(ctx, ticket, ClientOptions{Network: NetworkOptions{Relay: true}}))),
		client(func(n *Node) error { return n.Registry().Register(ctx, "web", "127.0.0.1:1", EndpointOptions{}) }),
		client(func(n *Node) error { return errorOf(n.Blobs().ServeFiles(ctx, "files", t.TempDir())) }),
		client(func(n *Node) error { return errorOf(n.Scope(ctx, ScopeOptions{})) }),
	}
	idle := client(func(n *Node) error { return must(n.Scope(ctx, ScopeOptions{})).Close(ctx) })
	until(t, "the collector to close the idle client", func() bool {
		runtime.GC()
		return errorOf(idle.Status(ctx)) != nil
	})
	for _, node := range serving {
		wantEqual(t, errorOf(node.Status(ctx)), nil)
	}
}

func TestCloseWaitsAlthoughItsContextIsDone(t *testing.T) {
	node := embedded(t)
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	began := time.Now()
	if err := node.Close(ctx); err != nil && time.Since(began) < lateCloseWait {
		t.Fatal(err)
	}
}
