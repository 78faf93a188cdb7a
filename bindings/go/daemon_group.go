//go:build cgo

package aspen

import (
	"context"
	"sync/atomic"
)

// DaemonGroupOptions say where and how a group's members run.
type DaemonGroupOptions struct {
	Tags     []string // a member's host needs all of them
	Where    string   // a predicate that a member's host must match
	Spread   string   // KEY: spreads the members over the values of the hosts' tags KEY=VALUE
	Volatile bool     // the members' events are not logged; not for standby groups
}

// A DaemonGroup is a supervisor, or a replica, fork or standby group. It holds no resources and needs no closing.
//
// Only a handle from Daemons.Group reaches a later group of the same name. The others fail with ErrNotFound.
type DaemonGroup struct {
	node    *Node
	name    string
	life    uint64 // 0: whichever group has the name
	key     string
	headers map[string]string

	supervisor bool
	stopped    atomic.Bool
}

func (d *Daemons) groupHandle(group apiDaemonGroup, err error) (*DaemonGroup, error) {
	if err != nil {
		return nil, err
	}
	return &DaemonGroup{node: d.node, name: group.name, life: group.life, supervisor: group.kind == "supervisor"}, nil
}

// checkCurrent keeps a handle from changing a later supervisor of the same name.
func (g *DaemonGroup) checkCurrent() error {
	if g.supervisor && g.stopped.Load() {
		return localError(ErrNotFound, "this handle has stopped its supervisor; look up a new one")
	}
	return nil
}

// ReplicaGroup keeps size daemons "NAME/0", "NAME/1", ... running and evenly spread. Each has its own state.
func (d *Daemons) ReplicaGroup(
	ctx context.Context, kind, name string, size uint32, o DaemonGroupOptions,
) (*DaemonGroup, error) {
	return d.groupHandle(apiDaemonReplicaGroup(ctx, d.node, kind, name, size, o))
}

// ForkGroup starts size daemons "NAME/0", "NAME/1", ... from one snapshot of the daemon parent.
func (d *Daemons) ForkGroup(
	ctx context.Context, parent, name string, size uint32, o DaemonGroupOptions,
) (*DaemonGroup, error) {
	return d.groupHandle(apiDaemonForkGroup(ctx, d.node, parent, name, size, o, 0))
}

// StandbyGroup starts the daemon name with size-1 warm copies. If its host fails, the most current one takes over.
func (d *Daemons) StandbyGroup(
	ctx context.Context, kind, name string, size uint32, o DaemonGroupOptions,
) (*DaemonGroup, error) {
	return d.groupHandle(apiDaemonStandbyGroup(ctx, d.node, kind, name, size, o))
}

// Group looks up a supervisor or a group. Error: ErrNotFound.
func (d *Daemons) Group(ctx context.Context, name string) (*DaemonGroup, error) {
	group, err := apiDaemonGroupGet(ctx, d.node, name, 0)
	group.life = 0
	return d.groupHandle(group, err)
}

// Groups returns all supervisors and groups, by name.
func (d *Daemons) Groups(ctx context.Context) ([]DaemonGroupInfo, error) {
	var all []DaemonGroupInfo
	for after := ""; ; after = all[len(all)-1].Name {
		page, err := apiDaemonGroupList(ctx, d.node, after)
		if len(page) == 0 {
			return all, err
		}
		all = append(all, convertAll(page, toDaemonGroupInfo)...)
	}
}

// Name is the group's name.
func (g *DaemonGroup) Name() string { return g.name }

// WithKey returns a handle whose events always reach the same member.
func (g *DaemonGroup) WithKey(key string) *DaemonGroup {
	return &DaemonGroup{node: g.node, name: g.name, life: g.life, key: key, headers: g.headers}
}

// WithHeaders is like DaemonHandle.WithHeaders.
func (g *DaemonGroup) WithHeaders(headers map[string]string) *DaemonGroup {
	return &DaemonGroup{node: g.node, name: g.name, life: g.life, key: g.key, headers: headers}
}

func (g *DaemonGroup) eventOptions(out outgoing) apiDaemonGroupEventOptions {
	return apiDaemonGroupEventOptions{
		key: []byte(g.key), headers: out.headers, headersOptional: out.optional, life: g.life,
	}
}

// Call sends an event to one member and returns the reply. The running members take turns. Not for supervisors.
func (g *DaemonGroup) Call(ctx context.Context, data []byte) ([]byte, error) {
	op := Operation{Kind: OperationDaemonCall, Name: g.name, Headers: g.headers}
	return sendFor(ctx, g.node, op, func(ctx context.Context, out outgoing) ([]byte, error) {
		return apiDaemonGroupCall(ctx, g.node, g.name, data, g.eventOptions(out))
	})
}

// Send is like Call, without waiting for the reply.
func (g *DaemonGroup) Send(ctx context.Context, data []byte) error {
	op := Operation{Kind: OperationDaemonSend, Name: g.name, Headers: g.headers}
	return g.node.send(ctx, op, func(ctx context.Context, out outgoing) error {
		return apiDaemonGroupSend(ctx, g.node, g.name, data, g.eventOptions(out))
	})
}

// Info reports its current size, and whether a supervisor has given up.
func (g *DaemonGroup) Info(ctx context.Context) (DaemonGroupInfo, error) {
	group, err := apiDaemonGroupGet(ctx, g.node, g.name, g.life)
	return toDaemonGroupInfo(group), err
}

// Members returns the members in order. Reach one with Daemons.Get.
func (g *DaemonGroup) Members(ctx context.Context) ([]DaemonMember, error) {
	members, err := apiDaemonGroupMembers(ctx, g.node, g.name, g.life)
	return convertAll(members, toDaemonMember), err
}

// Resize resizes a replica or standby group. Shrinking deletes the last replicas and their state.
func (g *DaemonGroup) Resize(ctx context.Context, size uint32) error {
	_, err := apiDaemonGroupResize(ctx, g.node, g.name, size, g.life)
	return err
}

// Resume makes a supervisor that gave up start its children again.
func (g *DaemonGroup) Resume(ctx context.Context) error {
	if err := g.checkCurrent(); err != nil {
		return err
	}
	return apiDaemonGroupResume(ctx, g.node, g.name, g.life)
}

// Stop deletes it, with its members and their state.
func (g *DaemonGroup) Stop(ctx context.Context) error {
	if err := g.checkCurrent(); err != nil {
		return err
	}
	err := apiDaemonGroupStop(ctx, g.node, g.name, g.life)
	g.stopped.Store(err == nil)
	return err
}
