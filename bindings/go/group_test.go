package aspen

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

const sumGroup = 7

// A sum is a state machine that adds up the numbers it is given, whatever blanks are around them.
type sum struct {
	total int
	last  Command
	slow  chan struct{} // not nil: a command sends on it, and then takes until it is closed

	mu           sync.Mutex
	saves, loads int
	wrong        error
}

func (s *sum) Apply(command Command) ([]byte, error) {
	if s.slow != nil {
		s.slow <- struct{}{}
		<-s.slow
	}
	if command.Index <= s.last.Index || command.Time.Before(s.last.Time) || command.Time.Location() != time.UTC {
		s.count(func() { s.wrong = fmt.Errorf("%+v came after %+v", command, s.last) })
	}
	s.last = Command{Index: command.Index, Time: command.Time}
	number, err := strconv.Atoi(strings.TrimSpace(string(command.Data)))
	if err != nil {
		return nil, fmt.Errorf("%s is no number", command.Data)
	}
	s.total += number
	return s.Query(nil)
}

func (s *sum) Query(question []byte) ([]byte, error) {
	if len(question) > 0 {
		return nil, errors.New("there is one question")
	}
	return []byte(strconv.Itoa(s.total)), nil
}

func (s *sum) Save() ([]byte, error) {
	s.count(func() { s.saves++ })
	return s.Query(nil)
}

func (s *sum) Load(state []byte) (err error) {
	s.count(func() { s.loads++ })
	s.total, err = strconv.Atoi(string(state))
	return err
}

func (s *sum) count(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

func openGroup(t testing.TB, node *Node, machine StateMachine, found bool) *Group {
	t.Helper()
	group, err := node.OpenGroup(background(t), sumGroup, machine, found)
	if err != nil {
		t.Fatal(err)
	}
	return group
}

func wantReply(t testing.TB, reply []byte, err error, want string) {
	t.Helper()
	if err != nil || string(reply) != want {
		t.Fatalf("got %q, %v, want %q", reply, err, want)
	}
}

func TestAClientJoinsAGroupByNameAndKey(t *testing.T) {
	ctx := background(t)
	dir, nodes, ticket := network(t, 1)
	client, err := ConnectWith(ctx, ticket, ClientOptions{KeyFile: filepath.Join(dir, "key")})
	closing(t, client, err)
	key := []byte("sixteen bytes or more")
	first := must(nodes[0].OpenNamedGroup(ctx, "sum", key, &sum{}, true))
	_, err = client.OpenNamedGroup(ctx, "sum", key[1:], &sum{}, false)
	if !errors.Is(err, ErrPermissionDenied) {
		t.Fatalf("got %v with a wrong key", err)
	}
	second := must(client.OpenNamedGroup(ctx, "sum", key, &sum{}, false))
	reply, err := first.Propose(ctx, []byte("5"))
	wantReply(t, reply, err, "5")
	reply, err = second.Propose(ctx, []byte("2"))
	wantReply(t, reply, err, "7")
}

func TestThreeNodesKeepASum(t *testing.T) {
	ctx := background(t)
	_, nodes, ticket := network(t, 3)
	groups, machines := make([]*Group, 3), make([]*sum, 3)
	for i, node := range nodes {
		machines[i] = &sum{}
		groups[i] = openGroup(t, node, machines[i], i == 0)
	}
	reply, err := groups[1].Propose(ctx, []byte("5"))
	wantReply(t, reply, err, "5")
	reply, err = groups[2].Propose(ctx, []byte("7"))
	wantReply(t, reply, err, "12")
	for _, group := range groups {
		reply, err = group.Query(ctx, nil)
		wantReply(t, reply, err, "12")
		_, err = group.Propose(ctx, []byte("x"))
		if failed := wantCode(t, err, ErrInvalidArgument); failed.Message != "x is no number" || failed.Applied != AppliedNo {
			t.Fatalf("got %+v", failed)
		}
		_, err = group.Query(ctx, []byte("?"))
		if failed := wantCode(t, err, ErrInvalidArgument); failed.Message != "there is one question" {
			t.Fatalf("got %+v", failed)
		}
	}
	_, err = groups[0].Propose(ctx, make([]byte, Limits().ValueBytes+1))
	wantCode(t, err, ErrLimitExceeded)
	status, err := nodes[0].Status(ctx)
	if err != nil || len(status.Groups) != 1 || status.Groups[0].ID != sumGroup || len(status.Groups[0].Voters) != 3 {
		t.Fatalf("got %+v, %v", status, err)
	}

	_, err = nodes[0].OpenGroup(ctx, sumGroup, &sum{}, false)
	wantCode(t, err, ErrAlreadyExists)
	_, err = connect(t, ticket).OpenGroup(ctx, sumGroup, &sum{}, false)
	wantCode(t, err, ErrUnsupported)
	if err := groups[2].Leave(ctx); err != nil {
		t.Fatal(err)
	}
	_, err = groups[2].Propose(ctx, []byte("1"))
	wantCode(t, err, ErrNotFound)
	wantCode(t, groups[2].Leave(ctx), ErrNotFound)
	reply, err = groups[1].Propose(ctx, []byte("1"))
	wantReply(t, reply, err, "13")
	for i := 0; i < 2; i++ { // the second time it is closed already
		if err := groups[1].Close(ctx); err != nil {
			t.Fatal(err)
		}
	}
	_, err = groups[1].Query(ctx, nil)
	wantCode(t, err, ErrNotFound)
	groups[1] = openGroup(t, nodes[1], &sum{}, false)
	reply, err = groups[1].Query(ctx, nil)
	wantReply(t, reply, err, "13")
	for _, machine := range machines {
		machine.count(func() { err = machine.wrong })
		if err != nil {
			t.Error(err)
		}
	}
}

func TestASumOutlivesItsNodes(t *testing.T) {
	ctx := background(t)
	dir, nodes, ticket := network(t, 3)
	for i, node := range nodes {
		group := openGroup(t, node, &sum{}, i == 0)
		if _, err := group.Propose(ctx, []byte("5")); err != nil {
			t.Fatal(err)
		}
	}
	for _, node := range nodes {
		if err := node.Close(ctx); err != nil {
			t.Fatal(err)
		}
	}
	ends := make(chan error, len(nodes))
	for i, before := range nodes {
		node, err := Join(ctx, MemberOptions{Dir: filepath.Join(dir, fmt.Sprint(i)), Listen: before.Address()}, ticket)
		closing(t, node, err)
		go func() { // none has a majority alone
			group, err := node.OpenGroup(ctx, sumGroup, &sum{}, false)
			if err == nil {
				var reply []byte
				if reply, err = group.Query(ctx, nil); err == nil && string(reply) != "15" {
					err = fmt.Errorf("the sum is %q", reply)
				}
			}
			ends <- err
		}()
	}
	for range nodes {
		if err := <-ends; err != nil {
			t.Error(err)
		}
	}
}

// The engine asks for the state when the log has grown large.
func TestASavedSumIsLoaded(t *testing.T) {
	ctx, dir := background(t), filepath.Join(t.TempDir(), "data")
	node, err := Open(ctx, dir)
	closing(t, node, err)
	machine := &sum{}
	group := openGroup(t, node, machine, true)
	command := append(make([]byte, 0, 4<<20), "1"...)
	command = append(command, strings.Repeat(" ", cap(command)-1)...)
	saved, commands := false, 0
	until(t, "a state to be saved", func() bool {
		commands++
		reply, err := group.Propose(ctx, command)
		wantReply(t, reply, err, strconv.Itoa(commands))
		machine.count(func() { saved = machine.saves > 0 })
		return saved
	})
	if err := node.Close(ctx); err != nil {
		t.Fatal(err)
	}
	again, err := Open(ctx, dir)
	closing(t, again, err)
	machine = &sum{}
	reply, err := openGroup(t, again, machine, false).Query(ctx, nil)
	wantReply(t, reply, err, strconv.Itoa(commands))
	if machine.count(func() { saved = machine.loads == 1 }); !saved {
		t.Errorf("%d states were loaded", machine.loads)
	}
}

func TestGroupsThatDoNotOpen(t *testing.T) {
	ctx, node := background(t), embedded(t)
	put(t, node.KV(), "k", "v") // starts the goroutine that an open node keeps
	goroutines := runtime.NumGoroutine()
	for _, number := range []uint64{0, 1, 1 << 62} {
		_, err := node.OpenGroup(ctx, number, &sum{}, true)
		wantCode(t, err, ErrInvalidArgument)
	}
	short, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	_, err := node.OpenGroup(short, sumGroup, &sum{}, false) // nobody has founded it
	wantCode(t, err, ErrDeadlineExceeded)
	_, err = node.OpenGroup(short, sumGroup, &sum{}, true)
	wantCode(t, err, ErrDeadlineExceeded)
	until(t, "goroutines to end", func() bool { return runtime.NumGoroutine() <= goroutines })
	if err := node.Close(ctx); err != nil {
		t.Fatal(err)
	}
	_, err = node.OpenGroup(ctx, sumGroup, &sum{}, true)
	wantCode(t, err, ErrShutdown)
}

func TestAMachineIsNotUsedAfterItsNodeIsClosed(t *testing.T) {
	ctx, node := background(t), embedded(t)
	machine := &sum{slow: make(chan struct{})}
	group := openGroup(t, node, machine, true)
	proposed := make(chan error, 1)
	go func() {
		_, err := group.Propose(ctx, []byte("1"))
		proposed <- err
	}()
	<-machine.slow
	short, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	wantCode(t, node.Close(short), ErrDeadlineExceeded)
	wantCode(t, <-proposed, ErrShutdown)
	close(machine.slow)
	if err := node.Close(ctx); err != nil {
		t.Fatal(err)
	}
	if machine.total != 1 { // which the race detector would mind, too
		t.Errorf("the sum is %d", machine.total)
	}
	if err := group.Close(ctx); err != nil {
		t.Error(err)
	}
	_, err := group.Propose(ctx, []byte("1"))
	wantCode(t, err, ErrShutdown)
}

func TestADroppedNodeClosesItsGroups(t *testing.T) {
	ctx, dir := background(t), filepath.Join(t.TempDir(), "data")
	func() {
		node, err := Open(ctx, dir)
		if err != nil {
			t.Fatal(err)
		}
		openGroup(t, node, &sum{}, true)
	}()
	until(t, "the collector to close the node", func() bool {
		runtime.GC()
		node, err := Open(ctx, dir)
		if err != nil {
			wantCode(t, err, ErrInUse)
			return false
		}
		closing(t, node, nil)
		return true
	})
}

func TestGroupLocalQueriesAndWaits(t *testing.T) {
	ctx, node := background(t), embedded(t)
	group, err := node.OpenGroup(ctx, sumGroup, &sum{}, true)
	if err != nil {
		t.Fatal(err)
	}
	for _, wait := range []func(context.Context) (GroupLeader, error){group.WaitOnline, group.WaitIsLeader} {
		if leader, err := wait(ctx); err != nil || leader.ID != node.ID() {
			t.Fatal(leader, err)
		}
	}
	if total, err := group.QueryLocal(ctx, nil); err != nil || string(total) != "0" {
		t.Fatal(total, err)
	}
	short, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
	defer cancel()
	_, err = group.WaitLeaderChanged(short, "")
	wantCode(t, err, ErrDeadlineExceeded)
}
