//go:build cgo

package aspen

import (
	"context"
	"time"
)

// An ActivityKind says what a row of Inspect is.
type ActivityKind string

// The kinds of rows. Regions, tasks and obligations are the engine's.
const (
	ActivityOperation  ActivityKind = "operation"
	ActivityHandler    ActivityKind = "handler"
	ActivityHold       ActivityKind = "hold"
	ActivityRegion     ActivityKind = "region"
	ActivityTask       ActivityKind = "task"
	ActivityObligation ActivityKind = "obligation"
	ActivityUnknown    ActivityKind = "unknown" // a gap in the listing; Awaits has the reason
)

// An Activity is a pending operation, a running handler or something that is held.
type Activity struct {
	ID       uint32 // counts the rows of its listing, from 1
	Parent   uint32 // the handler that started it, or what it is below in the engine; or 0
	Kind     ActivityKind
	Name     string // such as "lock_acquire" for an operation, "job" for a handler and "lock" for a hold
	Object   string // its name or key, or empty
	Store    string // empty for the default store
	Age      time.Duration
	TimeLeft time.Duration // until its deadline; 0: it has none
	Awaits   string        // for people; the wording may change
	Task     uint64        // the program's goroutine, thread or coroutine; 0: not known
	Caller   string        // the node that called a handler, or empty
	Node     string
	Host     string
	Program  string
	PID      uint32
}

// InspectOptions say what Inspect lists.
type InspectOptions struct {
	Of     string // "self" (the default), "all", or a node id or its beginning
	Engine bool   // the engine's regions, tasks and obligations instead
}

// Inspect lists what nodes are doing and waiting for. Each row is followed by its children. It needs no quorum.
// Errors: ErrNotFound, ErrPermissionDenied (another team's node needs admin), ErrUnavailable, ErrUnsupported.
func (n *Node) Inspect(ctx context.Context, o InspectOptions) ([]Activity, error) {
	rows, err := apiInspect(ctx, n, o.Of, o.Engine)
	return convertAll(rows, func(a apiActivity) Activity {
		return Activity{ID: a.id, Parent: a.parent, Kind: ActivityKind(a.kind), Name: a.name, Object: a.object,
			Store: a.store, Age: a.age, TimeLeft: a.timeLeft, Awaits: a.awaits, Task: a.task, Caller: a.caller,
			Node: a.node, Host: a.host, Program: a.program, PID: a.pid}
	}), err
}
