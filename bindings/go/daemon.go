//go:build cgo

package aspen

import (
	"context"
	"time"
)

// Daemons are the named, stateful event processors of a network. They survive their host and migrate while they run.
type Daemons struct{ node *Node }

// Daemons gives access to the network's daemons.
func (n *Node) Daemons() *Daemons { return &Daemons{node: n} }

// DaemonInfo describes a daemon and where it runs.
type DaemonInfo struct {
	Name          string
	Kind          string
	Host          string // a node id; empty while the daemon waits for a host
	Epoch         uint64 // rises with every migration and restart
	Phase         string // "running", "recovering", or the phase of a migration
	Subscriptions []string
}

func toDaemonInfo(i apiDaemonInfo) DaemonInfo {
	return DaemonInfo{
		Name: i.name, Kind: i.kind, Host: i.host, Epoch: i.epoch, Phase: i.phase, Subscriptions: i.subscriptions,
	}
}

// A SpawnOption changes how Spawn starts a daemon.
type SpawnOption func(*spawnOptions)

type spawnOptions struct{ on string }

// OnNode chooses the daemon's first host by node id.
func OnNode(id string) SpawnOption { return func(o *spawnOptions) { o.on = id } }

// Spawn starts a daemon on a host of kind. Errors: ErrNotFound (no host), ErrAlreadyExists, ErrRemote.
func (d *Daemons) Spawn(ctx context.Context, kind, name string, options ...SpawnOption) (*DaemonHandle, error) {
	var given spawnOptions
	for _, option := range options {
		option(&given)
	}
	if _, err := apiDaemonSpawn(ctx, d.node, kind, name, given.on); err != nil {
		return nil, err
	}
	return &DaemonHandle{node: d.node, name: name}, nil
}

// Get looks up a daemon. Error: ErrNotFound.
func (d *Daemons) Get(ctx context.Context, name string) (*DaemonHandle, error) {
	if _, err := apiDaemonGet(ctx, d.node, name); err != nil {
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
type DaemonHandle struct {
	node *Node
	name string
}

// Name is the daemon's name.
func (h *DaemonHandle) Name() string { return h.name }

// Call sends an event and returns the reply. A node's events apply in order, acknowledged ones exactly once. Errors:
// ErrRemote, ErrNotFound, ErrLimitExceeded.
func (h *DaemonHandle) Call(ctx context.Context, data []byte) ([]byte, error) {
	return apiDaemonCall(ctx, h.node, h.name, data)
}

// Send sends an event and returns when it is durable.
func (h *DaemonHandle) Send(ctx context.Context, data []byte) error {
	return apiDaemonSend(ctx, h.node, h.name, data)
}

// Subscribe delivers the messages of the matching channels to the daemon as events.
func (h *DaemonHandle) Subscribe(ctx context.Context, pattern string) error {
	return apiDaemonSubscribe(ctx, h.node, h.name, pattern)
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
	done, err := apiDaemonMigrate(ctx, h.node, h.name, to)
	return Migration{Host: done.host, Epoch: done.epoch, Pause: done.pause}, err
}

// Info reports where the daemon runs.
func (h *DaemonHandle) Info(ctx context.Context) (DaemonInfo, error) {
	info, err := apiDaemonGet(ctx, h.node, h.name)
	return toDaemonInfo(info), err
}

// Stop ends the daemon and deletes its state.
func (h *DaemonHandle) Stop(ctx context.Context) error { return apiDaemonStop(ctx, h.node, h.name) }
