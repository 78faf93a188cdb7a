//go:build cgo

package aspen

import (
	"context"
	"time"
)

// Daemons are the named, stateful event processors of a network. They survive their host and migrate while they run.
type Daemons struct {
	node         *Node
	eventTimeout time.Duration
	signed       bool
	compatible   *[]uint32 // a pointer keeps Daemons comparable
}

// Daemons gives access to the network's daemons.
func (n *Node) Daemons() *Daemons { return &Daemons{node: n} }

// DaemonInfo describes a daemon and where it runs.
type DaemonInfo struct {
	Name           string
	Kind           string
	Host           string // a node id; empty while the daemon waits for a host
	Epoch          uint64 // rises with every migration and restart
	Phase          string // "running", "recovering", "exited", "stuck", "diverged", "failing", or the phase of a migration
	Subscriptions  []string
	Target         string // the node that it is migrating to
	Volatile       bool
	Group          string // its supervisor or group
	ExitReason     string // why it last exited or crashed
	Parent         string // the daemon whose state it began with
	ParentPosition uint64 // the parent's last event in that state
	Version        uint32 // of the code that ran it last
	Problem        string // what is wrong with it and what to do, or empty
}

func toDaemonInfo(i apiDaemonInfo) DaemonInfo {
	return DaemonInfo{
		Name: i.name, Kind: i.kind, Host: i.host, Epoch: i.epoch, Phase: i.phase, Subscriptions: i.subscriptions,
		Target: i.target, Volatile: i.isVolatile, Group: i.group, ExitReason: i.exitReason,
		Parent: i.parent, ParentPosition: i.parentPosition, Version: i.version, Problem: i.problem,
	}
}

// A SpawnOption changes how Spawn starts a daemon.
type SpawnOption func(*spawnOptions)

type spawnOptions struct {
	on, parent, spread, where                      string
	volatile, rejectWhenFull, restartOnError, wait bool
	mailbox, attemptsMax                           uint32
	checkpointInterval                             time.Duration
	snapshot                                       [][]byte
	tags                                           []string
}

// OnNode chooses the daemon's first host by node id.
func OnNode(id string) SpawnOption { return func(o *spawnOptions) { o.on = id } }

// Volatile logs no events, so a crash returns the daemon to its last checkpoint.
func Volatile() SpawnOption { return func(o *spawnOptions) { o.volatile = true } }

// Mailbox sets the number of unprocessed events at which senders wait: up to 4,096, the default.
func Mailbox(events uint32) SpawnOption { return func(o *spawnOptions) { o.mailbox = events } }

// RejectWhenFull gives senders ErrBackpressure instead of making them wait.
func RejectWhenFull() SpawnOption { return func(o *spawnOptions) { o.rejectWhenFull = true } }

// RestartOnError makes an error or a panic crash the daemon, which undoes the event's changes.
func RestartOnError() SpawnOption { return func(o *spawnOptions) { o.restartOnError = true } }

// QuarantineAfter sets how often one event may crash the daemon. The default is 1 error or 4 deaths of the host.
func QuarantineAfter(attempts uint32) SpawnOption {
	return func(o *spawnOptions) { o.attemptsMax = attempts }
}

// CheckpointInterval sets the time from an event to the next checkpoint. The default is 5 s for a volatile daemon.
func CheckpointInterval(interval time.Duration) SpawnOption {
	return func(o *spawnOptions) { o.checkpointInterval = interval }
}

// FromSnapshot sets the initial state.
func FromSnapshot(state []byte) SpawnOption {
	return func(o *spawnOptions) { o.snapshot = [][]byte{state} }
}

// FromParent copies the initial state from a running daemon.
func FromParent(name string) SpawnOption { return func(o *spawnOptions) { o.parent = name } }

// RequireTags allows only hosts with all these tags.
func RequireTags(tags ...string) SpawnOption { return func(o *spawnOptions) { o.tags = tags } }

// RequireMatch allows only hosts that match the predicate.
func RequireMatch(predicate string) SpawnOption { return func(o *spawnOptions) { o.where = predicate } }

// SpreadOver spreads the kind over the values of the hosts' tags key=VALUE.
func SpreadOver(key string) SpawnOption { return func(o *spawnOptions) { o.spread = key } }

// WaitForHost waits until the deadline for a host that fits, instead of failing with ErrNotFound.
func WaitForHost() SpawnOption { return func(o *spawnOptions) { o.wait = true } }

// Spawn starts a daemon on a host of kind. Errors: ErrNotFound (no host), ErrAlreadyExists, ErrRemote.
func (d *Daemons) Spawn(ctx context.Context, kind, name string, options ...SpawnOption) (*DaemonHandle, error) {
	var given spawnOptions
	for _, option := range options {
		option(&given)
	}
	info, err := apiDaemonSpawn(ctx, d.node, kind, name, given.on, given.volatile, given.mailbox, given.rejectWhenFull,
		given.restartOnError, given.attemptsMax, given.checkpointInterval, given.snapshot, given.parent, given.tags,
		given.spread, given.where, given.wait)
	if err != nil {
		return nil, err
	}
	return &DaemonHandle{node: d.node, name: name, life: info.life}, nil
}

// Get looks up a daemon. Error: ErrNotFound.
func (d *Daemons) Get(ctx context.Context, name string) (*DaemonHandle, error) {
	if _, err := apiDaemonGet(ctx, d.node, name, 0); err != nil {
		return nil, err
	}
	return &DaemonHandle{node: d.node, name: name}, nil
}

// List returns all daemons, by name.
func (d *Daemons) List(ctx context.Context) ([]DaemonInfo, error) {
	var all []DaemonInfo
	for after := ""; ; after = all[len(all)-1].Name {
		page, err := apiDaemonList(ctx, d.node, after)
		if err != nil {
			return nil, err
		}
		if len(page) == 0 {
			return all, nil
		}
		all = append(all, convertAll(page, toDaemonInfo)...)
	}
}

// A DaemonHandle reaches a daemon wherever it runs. It holds no resources and needs no closing.
//
// If the daemon is stopped and its name is spawned again, a handle from Get reaches the new daemon, and a handle from
// Spawn fails with ErrNotFound.
type DaemonHandle struct {
	node    *Node
	name    string
	life    uint64 // 0: whichever daemon has the name
	headers map[string]string
}

// Name is the daemon's name.
func (h *DaemonHandle) Name() string { return h.name }

// WithHeaders returns a handle whose events have these headers. They fail with ErrUnsupported while a member, or the
// daemon's host, runs an older release.
func (h *DaemonHandle) WithHeaders(headers map[string]string) *DaemonHandle {
	return &DaemonHandle{node: h.node, name: h.name, life: h.life, headers: headers}
}

// Call sends an event and returns the reply. A node's events apply in order, acknowledged ones exactly once. Errors:
// ErrRemote, ErrNotFound, ErrLimitExceeded.
func (h *DaemonHandle) Call(ctx context.Context, data []byte) ([]byte, error) {
	if !h.node.intercepts() {
		return apiDaemonCall(asWaiter(ctx), h.node, h.name, data, replayer(ctx), h.headers, false, h.life)
	}
	op := Operation{Kind: OperationDaemonCall, Name: h.name, Headers: h.headers}
	return sendFor(ctx, h.node, op, func(ctx context.Context, out outgoing) ([]byte, error) {
		return apiDaemonCall(asWaiter(ctx), h.node, h.name, data, replayer(ctx), out.headers, out.optional, h.life)
	})
}

// Send sends an event and returns when it is durable.
func (h *DaemonHandle) Send(ctx context.Context, data []byte) error {
	op := Operation{Kind: OperationDaemonSend, Name: h.name, Headers: h.headers}
	return h.node.send(ctx, op, func(ctx context.Context, out outgoing) error {
		return apiDaemonSend(ctx, h.node, h.name, data, replayer(ctx), out.headers, out.optional, h.life)
	})
}

// Subscribe delivers the messages of the matching channels to the daemon as events.
func (h *DaemonHandle) Subscribe(ctx context.Context, pattern string) error {
	return apiDaemonSubscribe(ctx, h.node, h.name, pattern, h.life)
}

// Follow delivers each record of an event log once, from the offset start or, with 0, from the oldest record. A daemon
// that follows the log already keeps its position. An event's Channel is the log's name, and its header "log-offset"
// has the offset.
func (h *DaemonHandle) Follow(ctx context.Context, log string, start uint64) error {
	return apiDaemonFollow(ctx, h.node, h.name, log, start, h.life)
}

// A Migration is the result of Migrate.
type Migration struct {
	Host  string
	Epoch uint64
	Pause time.Duration // how long neither host took events
}

// Migrate moves the daemon to the node with the given id, or with "" to any other host. After a failed migration the
// daemon keeps running where it was.
func (h *DaemonHandle) Migrate(ctx context.Context, to string) (Migration, error) {
	done, err := apiDaemonMigrate(ctx, h.node, h.name, to, h.life)
	return Migration{Host: done.host, Epoch: done.epoch, Pause: done.pause}, err
}

// Info reports where the daemon runs.
func (h *DaemonHandle) Info(ctx context.Context) (DaemonInfo, error) {
	info, err := apiDaemonGet(ctx, h.node, h.name, h.life)
	return toDaemonInfo(info), err
}

// Stop ends the daemon and deletes its state.
func (h *DaemonHandle) Stop(ctx context.Context) error {
	return apiDaemonStop(ctx, h.node, h.name, h.life)
}
