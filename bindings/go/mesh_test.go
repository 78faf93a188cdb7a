package aspen

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"testing"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func wantEqual(t *testing.T, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func wantFailure(t *testing.T, err error, code Code, text string) *Error {
	t.Helper()
	failed := wantCode(t, err, code)
	if !strings.Contains(failed.Message, text) {
		t.Fatalf("%v does not mention %q", err, text)
	}
	return failed
}

// wantOutcome checks err against a fixture's error name; "" is success.
func wantOutcome(t *testing.T, err error, name string) {
	t.Helper()
	if name == "" {
		wantEqual(t, err, nil)
	} else {
		wantCode(t, err, codeNamed(name))
	}
}

func meshClient(t *testing.T, ticket string, options ClientOptions) *Node {
	options.Listen = anyPort
	node, err := ConnectWith(background(t), ticket, options)
	return closing(t, node, err)
}

func memberAndClient(t *testing.T) (member, client *Node) {
	_, nodes, ticket := network(t, 1)
	return nodes[0], meshClient(t, ticket, ClientOptions{})
}

// everywhere runs body with one embedded node in both roles, and with two nodes.
func everywhere(t *testing.T, body func(t *testing.T, a, b *Node)) {
	t.Run("embedded", func(t *testing.T) {
		node := embedded(t)
		body(t, node, node)
	})
	t.Run("network", func(t *testing.T) {
		a, b := memberAndClient(t)
		body(t, a, b)
	})
}

func TestMeshPeersJoinLeaveAndReturn(t *testing.T) {
	ctx := background(t)
	dir, nodes, ticket := network(t, 1)
	mesh, gpu := nodes[0].Mesh(), []string{"gpu"}
	changes := must(mesh.Watch(ctx))
	options := ClientOptions{Tags: gpu, KeyFile: filepath.Join(dir, "key")}
	client := meshClient(t, ticket, options)
	wantEqual(t, len(must(client.Mesh().Peers(ctx))), 2)
	found := must(mesh.Find(ctx, FindOptions{Tags: gpu}))
	wantEqual(t, found, []MeshPeer{{
		ID: client.ID(), State: PeerAlive, Tags: gpu, Addresses: []string{client.Address()},
		Capabilities: found[0].Capabilities, RoundTrip: found[0].RoundTrip,
		Host: found[0].Host, Program: found[0].Program, PID: os.Getpid(), Path: found[0].Path,
	}})
	wantEqual(t, client.Close(ctx), nil)
	until(t, "the departure", func() bool { return must(changes.Next(ctx)).State == PeerLeft })
	wantEqual(t, meshClient(t, ticket, options).ID(), client.ID())
	t.Setenv("ASPEN_TICKET", "")
	wantFailure(t, errorOf(Connect(ctx, "")), ErrInvalidArgument, "ASPEN_TICKET")

	tenant := meshClient(t, must(nodes[0].Ticket(ctx, 0, WithPrefix([]byte("app/")))), ClientOptions{})
	wantEqual(t, tenant.Publish(ctx, "app/news", nil), nil)
	wantFailure(t, tenant.Publish(ctx, "other", nil), ErrPermissionDenied, "other")
}

func TestMeshFixtures(t *testing.T) {
	var rows struct{ Tags []struct{ Tag, Error string } }
	fixture(t, "mesh.json", &rows)
	wantEqual(t, len(rows.Tags) > 0, true)
	for _, row := range rows.Tags {
		node, err := Open(background(t), t.TempDir(), NodeOptions{Mesh: &MeshOptions{Tags: []string{row.Tag}}})
		if wantOutcome(t, err, row.Error); err == nil {
			wantEqual(t, must(closing(t, node, nil).Mesh().Peers(background(t)))[0].Tags, []string{row.Tag})
		}
	}
}

// hostUntilKilled is the child process. It drops all its handles.
func hostUntilKilled(ctx context.Context, t *testing.T) {
	node := enterStore(t, must(ConnectWith(ctx, "", ClientOptions{Listen: anyPort})))
	must(node.Daemons().Register(ctx, "counter", newCounter))
	must(node.Serve(ctx, "child", Methods{"hang": Streaming(func(_ context.Context, _ any, send func(int) error) error {
		runtime.GC()
		_ = send(1)
		select {}
	})}))
	must(io.ReadAll(os.Stdin))
}

func TestMeshSurvivesAKilledProcess(t *testing.T) {
	ctx := background(t)
	if os.Getenv("ASPEN_TEST_CHILD") != "" {
		hostUntilKilled(ctx, t)
		return
	}
	_, nodes, ticket := network(t, 1)
	node := nodes[0]
	child := process{command: exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")}
	child.command.Env = append(os.Environ(), "ASPEN_TEST_CHILD=1", "ASPEN_TICKET="+ticket)
	child.command.Stderr = os.Stderr
	must(child.command.StdinPipe())
	wantEqual(t, child.command.Start(), nil)
	defer child.kill()
	stream := must(node.CallStream(ctx, "child.hang", nil))
	must(stream.Next(ctx))
	visits := must(node.Daemons().Spawn(ctx, "counter", "visits"))
	wantTotal(t, visits, 5, 5)
	must(node.Daemons().Register(ctx, "counter", newCounter))

	child.kill()
	wantEqual(t, wantCode(t, errorOf(stream.Next(ctx)), ErrConnectionLost).Applied, AppliedMaybe)
	wantTotal(t, visits, 1, 6)
}

// Programs written for 0.1.0 may store Connect in a variable and compare options.
var (
	_ func(context.Context, string) (*Node, error) = Connect
	_ map[MemberOptions]bool
)
