//go:build cgo

package aspen

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"
)

// A Daemon is a stateful event processor. The methods of one instance run one at a time, so they need no locks.
type Daemon interface {
	// Process handles an event and returns the reply. It must be deterministic, because events are replayed after a
	// crash. An error or a panic reaches the caller as ErrRemote, and the daemon keeps running. The context is
	// cancelled when this instance is discarded.
	Process(ctx context.Context, event DaemonEvent) ([]byte, error)
	// Snapshot returns the whole state, in a format that every host of the kind can restore.
	Snapshot() ([]byte, error)
	// Restore loads a snapshot into a new instance.
	Restore(state []byte) error
}

// A VersionedDaemon is a Daemon that can restore the snapshots of other versions of its kind.
type VersionedDaemon interface {
	// SetRestoredVersion is called before Restore or RestoreFrom, with the version of the code that took the snapshot.
	SetRestoredVersion(version uint32)
}

// An ExitHandler is a Daemon that monitors others or traps their exits.
type ExitHandler interface {
	// OnExit reports that event.Source exited with the reason in event.Data. It is replayed like Process.
	OnExit(ctx context.Context, event DaemonEvent) error
}

// A ControlHandler is a Daemon that takes notices from its host.
type ControlHandler interface {
	// OnControl is not replayed, so it must not change the state.
	OnControl(ctx context.Context, event DaemonEvent)
}

// A DaemonHost is this node's registration as a host of one kind.
type DaemonHost struct {
	kind   string
	handle *apiDaemonHost
	create func() Daemon
	done   chan struct{} // closed when its daemons have left
}

// Register hosts kind until the registration or the node is closed; ctx applies only to announcing it. The function
// create returns a new instance, and may be called concurrently.
func (d *Daemons) Register(ctx context.Context, kind string, create func() Daemon) (*DaemonHost, error) {
	return d.RegisterVersion(ctx, kind, 0, create)
}

// RegisterVersion is Register with a version, to be raised whenever the code changes. A daemon then stops as "diverged"
// if a replay differs from the first run in a reply or an output. With version 0 it stops only if one of them fails and
// the other does not.
func (d *Daemons) RegisterVersion(ctx context.Context, kind string, version uint32, create func() Daemon) (*DaemonHost, error) {
	return d.RegisterWith(ctx, kind, RegisterOptions{Version: version}, create)
}

// RegisterOptions are those of a daemon kind on one host.
type RegisterOptions struct {
	Version uint32   // as in RegisterVersion
	Names   []string // hosts only the daemons whose names start with one of these prefixes; empty means any
}

// WithEventTimeout returns Daemons whose registrations limit the time of one event. An event that takes longer is
// quarantined, its context is cancelled, and its daemon restarts without it.
func (d *Daemons) WithEventTimeout(limit time.Duration) *Daemons {
	with := *d
	with.eventTimeout = limit
	return &with
}

// WithCompatible returns Daemons whose registrations may replay the events, and restore the snapshots, of up to 64 other
// versions of their kind.
func (d *Daemons) WithCompatible(versions ...uint32) *Daemons {
	with, own := *d, append([]uint32(nil), versions...)
	with.compatible = &own
	return &with
}

// RegisterWith is Register with options.
func (d *Daemons) RegisterWith(ctx context.Context, kind string, o RegisterOptions, create func() Daemon) (*DaemonHost, error) {
	if create == nil {
		return nil, localError(ErrInvalidArgument, "Register needs a function that creates the daemon")
	}
	var compatible []uint32
	if d.compatible != nil {
		compatible = *d.compatible
	}
	handle, err := apiDaemonRegister(ctx, d.node, kind, true, o.Version, o.Names, d.eventTimeout, d.signed, compatible)
	if err != nil {
		return nil, err
	}
	host := &DaemonHost{kind: kind, handle: handle, create: create, done: make(chan struct{})}
	d.node.hostsDaemons.Store(true)
	go host.serve()
	return host, nil
}

// DaemonOptions are optional in App.Daemon.
type DaemonOptions struct {
	Version      uint32        // as in Daemons.RegisterVersion
	Compatible   []uint32      // as in Daemons.WithCompatible
	Names        []string      // as in RegisterOptions
	EventTimeout time.Duration // as in Daemons.WithEventTimeout; 0: no limit
	Signed       bool          // as in Daemons.WithSigning
}

// Daemon declares a kind of daemons as in Daemons.Register. A stop saves the daemons and moves them to other hosts.
func (a *App) Daemon(kind string, create func() Daemon, options ...DaemonOptions) {
	o := lastOrZero(options)
	a.declare("daemon", kind, create == nil, func(ctx context.Context, _ *Node) (startedHandler, error) {
		daemons := a.OwnStore().Daemons().WithCompatible(o.Compatible...).WithEventTimeout(o.EventTimeout)
		daemons.signed = o.Signed
		host, err := daemons.RegisterWith(ctx, kind, RegisterOptions{Version: o.Version, Names: o.Names}, create)
		if err != nil {
			return startedHandler{}, err
		}
		return hosting(host.Close, host.done), nil
	}, "daemon")
}

// Kind is the registered kind.
func (h *DaemonHost) Kind() string { return h.kind }

// Close ends the registration without waiting; its daemons move to other hosts. It may be called again.
func (h *DaemonHost) Close() { h.handle.close() }

func (h *DaemonHost) serve() {
	defer close(h.done)
	ctx, cancelAll := context.WithCancel(context.WithValue(context.Background(), inDaemonKey{}, true))
	defer cancelAll()
	defer h.Close()
	instances := map[uint64]*daemonInstance{}
	receive("host of "+h.kind, h.handle, apiDaemonHostNext, func(work apiDaemonWork) {
		instance := instances[work.instance]
		if instance == nil {
			instance = &daemonInstance{host: h}
			instance.ctx, instance.discard = context.WithCancel(ctx)
			instances[work.instance] = instance
		}
		if work.kind == apiWorkKindDestroy {
			instance.discard()
			delete(instances, work.instance)
		} else {
			instance.enqueue(work)
		}
	})
}

// A daemonInstance runs the work of one daemon in order. It has a goroutine only while it has work.
type daemonInstance struct {
	host    *DaemonHost
	ctx     context.Context
	discard context.CancelFunc
	daemon  Daemon

	mu       sync.Mutex
	backlog  []apiDaemonWork // bounded by the engine's limit on unanswered work
	controls []apiDaemonWork // go ahead of the backlog
	busy     bool
}

func (i *daemonInstance) enqueue(work apiDaemonWork) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if work.kind == apiWorkKindControl {
		i.controls = append(i.controls, work)
	} else {
		i.backlog = append(i.backlog, work)
	}
	if !i.busy {
		i.busy = true
		go i.drain()
	}
}

func (i *daemonInstance) take() (work apiDaemonWork, ok bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if len(i.controls) > 0 && i.ctx.Err() == nil {
		work, i.controls = i.controls[0], i.controls[1:]
		return work, true
	}
	if len(i.backlog) == 0 || i.ctx.Err() != nil {
		i.backlog, i.busy = nil, false
		return work, false
	}
	work, i.backlog[0] = i.backlog[0], work
	i.backlog = i.backlog[1:]
	return work, true
}

func (i *daemonInstance) drain() {
	work, ok := i.take()
	defer func() {
		if ok { // the program called runtime.Goexit
			go i.drain()
		}
	}()
	for ; ok; work, ok = i.take() {
		containWithStack(func() error { return i.perform(work) }, func(message, stack string) {
			if !work.replaying {
				daemonFailures.report("daemon "+work.name, stack)
			}
			_ = apiDaemonHostFail(i.host.handle, work.id, message) // fails only when the node is closed
		})
	}
}

var daemonFailures failureLog

func (i *daemonInstance) process(work apiDaemonWork) (reply []byte, err error) {
	event := toDaemonEvent(work, &openDaemonEvent{host: i.host.handle, work: work.id})
	defer event.open.ended.Store(true)
	ctx := inHandler(i.ctx, work.handler)
	if work.replaying {
		ctx = context.WithValue(ctx, replayKey{}, event)
	}
	if i.host.handle.node.intercepts() {
		reply, err = i.intercepted(ctx, work.event, event)
	} else {
		reply, err = i.deliver(ctx, work.event, event)
	}
	if invalid := event.open.invalid.Load(); invalid != nil && err == nil {
		return nil, *invalid
	}
	return reply, err
}

func (i *daemonInstance) intercepted(ctx context.Context, kind int32, event DaemonEvent) (reply []byte, err error) {
	if _, handles := i.daemon.(ExitHandler); kind > apiDaemonEventTimer && !handles {
		return nil, nil
	}
	op := Operation{Kind: OperationDaemonEvent, Name: event.Daemon, Replaying: event.Replaying}
	op.ID = strconv.FormatUint(event.Position, 10)
	err = i.host.handle.node.handle(ctx, op, &event.Headers, func(ctx context.Context) (err error) {
		reply, err = i.deliver(ctx, kind, event)
		return err
	})
	return reply, err
}

func (i *daemonInstance) deliver(ctx context.Context, kind int32, event DaemonEvent) ([]byte, error) {
	if kind <= apiDaemonEventTimer {
		return i.daemon.Process(ctx, event)
	}
	if handler, ok := i.daemon.(ExitHandler); ok {
		return nil, handler.OnExit(ctx, event)
	}
	return nil, nil
}

func (i *daemonInstance) perform(work apiDaemonWork) (err error) {
	if work.kind == apiWorkKindCreate {
		i.daemon = i.host.create()
	}
	if i.daemon == nil {
		return errors.New("the function given to Register returned no daemon")
	}
	var answer []byte
	switch work.kind {
	case apiWorkKindRestore:
		err = i.restore(work)
	case apiWorkKindSnapshot:
		answer, err = i.snapshot(work)
	case apiWorkKindProcess:
		answer, err = i.process(work)
	case apiWorkKindControl:
		if handler, ok := i.daemon.(ControlHandler); ok {
			handler.OnControl(inHandler(i.ctx, work.handler), toDaemonEvent(work, nil))
		}
	}
	if err != nil {
		return err
	}
	return apiDaemonHostAnswer(i.host.handle, work.id, answer)
}
