package aspen

// #include "bridge.h"
import "C"

import (
	"context"
	"errors"
	"strings"
	"unsafe"
)

// A Group replicates a state machine of the program's own, beside the store: some of the network's members open it
// under one number, and each carries out the same commands in the same order. This is a node's part in it.
//
//	group, err := node.OpenGroup(ctx, 7, &Sum{}, true) // true on one node, once; the others join that
//	...
//	defer group.Close(ctx)
//	sum, err := group.Propose(ctx, []byte("5")) // carried out by all
//	sum, err = group.Query(ctx, nil)            // what this node's machine says
//
// Its log and what the machine saves are on the node's disk; backups are of the store only.
type Group struct {
	node   *Node
	number uint64
	worker *worker
}

// OpenGroup takes part in the group of this number, from 2 to 2^62 - 1, with a machine that is new. With found it begins
// the group: on one node, once. On a node that had a part before, it goes on from what is on disk, whatever found says.
// It returns when this node is a voter of the group. Errors: ErrInvalidArgument (the number), ErrAlreadyExists (it is
// open here), ErrUnsupported (a client), ErrDeadlineExceeded (nobody has founded it yet, or no majority is there).
//
// The machine is used until the group or the node is closed, also when the Group is forgotten.
func (n *Node) OpenGroup(ctx context.Context, number uint64, machine StateMachine, found bool) (*Group, error) {
	return n.openGroup(ctx, number, machine, func(c *directCall, jobs *C.aspen_machine_t) C.int32_t {
		return C.aspen_group_open(n.pointer, C.uint64_t(number), jobs, flag(found), c.options(ctx), c.queue, c.tag, &c.op)
	})
}

// OpenNamedGroup is OpenGroup for a group with a name and a shared key of 16 to 1,024 bytes. Any node takes part; a client
// needs a key file. Errors: also ErrPermissionDenied (a wrong key).
func (n *Node) OpenNamedGroup(ctx context.Context, name string, key []byte, machine StateMachine, found bool) (*Group, error) {
	// C would cut the name at a NUL; the engine refuses another control character.
	text, k := append([]byte(strings.ReplaceAll(name, "\x00", "\x01")), 0), lend(key)
	cName := (*C.char)(unsafe.Pointer(&text[0]))
	number := uint64(C.aspen_group_number(cName))
	n.retain()
	return n.openGroup(ctx, number, machine, func(c *directCall, jobs *C.aspen_machine_t) C.int32_t {
		return C.aspen_group_open_named(n.pointer, cName, unsafe.Pointer(&k[0]), C.size_t(len(key)), jobs, flag(found),
			c.options(ctx), c.queue, c.tag, &c.op)
	})
}

func (n *Node) openGroup(ctx context.Context, number uint64, machine StateMachine,
	begin func(*directCall, *C.aspen_machine_t) C.int32_t) (*Group, error) {
	worker, err := n.employ(machine)
	if err != nil {
		return nil, err
	}
	op, err := n.run(ctx, direct(func(c *directCall) C.int32_t { return begin(c, worker.pointer) }))
	if err != nil {
		worker.stop()
		<-worker.ended
		return nil, err
	}
	op.free()
	return &Group{n, number, worker}, nil
}

// Propose has the command, at most Limits().ValueBytes, carried out by all members, whoever leads, and gives what the
// leader's machine answered. It is sent once: after an error with AppliedMaybe it may have been carried out, and a
// program that has to know numbers its commands. Errors: ErrInvalidArgument (the machine has refused it, with this
// message), ErrNotFound (the group is not open here), ErrLimitExceeded.
func (g *Group) Propose(ctx context.Context, command []byte) ([]byte, error) {
	p := lend(command)
	return g.ask(ctx, direct(func(c *directCall) C.int32_t {
		return C.aspen_group_propose(g.node.pointer, C.uint64_t(g.number), unsafe.Pointer(&p[0]),
			C.size_t(len(command)), c.options(ctx), c.queue, c.tag, &c.op)
	}))
}

// Query asks this node's machine, which has then carried out every command that was answered before the call. Errors: as
// of Propose.
func (g *Group) Query(ctx context.Context, question []byte) ([]byte, error) {
	q := lend(question)
	return g.ask(ctx, direct(func(c *directCall) C.int32_t {
		return C.aspen_group_query(g.node.pointer, C.uint64_t(g.number), unsafe.Pointer(&q[0]), C.size_t(len(question)),
			c.options(ctx), c.queue, c.tag, &c.op)
	}))
}

func (g *Group) ask(ctx context.Context, begin start) ([]byte, error) {
	op, err := g.node.run(ctx, begin)
	if err != nil {
		return nil, err
	}
	defer op.free()
	var length C.size_t
	data := C.aspen_op_reply(op.result.op, &length)
	return clone(borrow(data, length)), nil
}

// Close stops taking part, until the group is opened again with another machine; this node's vote counts all the same.
// It may be called again. When it returns without an error, the machine is not used any more.
func (g *Group) Close(ctx context.Context) error {
	select {
	case <-g.worker.ended: // the number may be that of another Group by now
		return nil
	default:
	}
	err := g.end(ctx, direct(func(c *directCall) C.int32_t {
		return C.aspen_group_close(g.node.pointer, C.uint64_t(g.number), c.options(ctx), c.queue, c.tag, &c.op)
	}))
	if errors.Is(err, ErrNotFound) { // another call is closing it
		return g.wait(ctx)
	}
	return err
}

// Leave takes this node out of the group for good, closes it, and forgets its log and state here. Errors: ErrNotFound
// (it has no part in the group), ErrDeadlineExceeded (no majority answers).
func (g *Group) Leave(ctx context.Context) error {
	return g.end(ctx, direct(func(c *directCall) C.int32_t {
		return C.aspen_group_leave(g.node.pointer, C.uint64_t(g.number), c.options(ctx), c.queue, c.tag, &c.op)
	}))
}

func (g *Group) end(ctx context.Context, begin start) error {
	op, err := g.node.run(ctx, begin)
	if err != nil {
		return err
	}
	op.free()
	return g.wait(ctx)
}

// wait returns when the machine is not used any more.
func (g *Group) wait(ctx context.Context) error {
	select {
	case <-g.worker.ended:
		return nil
	case <-ctx.Done():
		return contextError(ctx, "when the group was closed, and its machine still at work")
	}
}
