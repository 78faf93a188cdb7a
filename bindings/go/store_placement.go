//go:build cgo

package aspen

import (
	"context"
	"time"
)

// PlacedKind says whether a name is that of a named store, an event log or a program's Raft group.
type PlacedKind string

// The kinds of Raft groups that are placed on members.
const (
	PlacedStore PlacedKind = "store"
	PlacedLog   PlacedKind = "log"
	PlacedGroup PlacedKind = "group" // can be listed, but not moved
)

// Placement says where a store, a log or a Raft group is. Nodes are given by their ids.
type Placement struct {
	Name         string
	Replicas     int      // that it should have
	Nodes        []string // that should hold a replica
	Leader       string   // "": no member says that it leads
	Adding       []string // of Nodes, those whose replica is being copied
	Removing     []string // that hold a replica until the move ends
	PinnedNodes  []string
	PinnedLeader string // "": none
	Bytes        uint64 // about the disk space of one replica; 0 without a leader
	Lag          uint64 // the Raft log entries that its slowest replica lacks; 0 without a leader
}

// MoveOptions are the changes that MoveReplicas makes. Pins that they do not name stay.
type MoveOptions struct {
	To     []string // node ids that replace the pinned nodes; at most one for each replica
	Leader string   // replaces the pinned leader, which also holds a replica
	Unpin  bool     // first removes all pins
}

// Placements lists the stores, logs or Raft groups that the node may use, by name.
func (n *Node) Placements(ctx context.Context, kind PlacedKind) (all []Placement, err error) {
	page, err := apiPlacementList(ctx, n, string(kind), "")
	for len(page) > 0 {
		for _, p := range page {
			all = append(all, Placement{
				p.name, int(p.replicas), p.nodes, p.leader, p.adding, p.removing, p.pinnedNodes, p.pinnedLeader,
				p.bytes, p.lag,
			})
		}
		page, err = apiPlacementList(ctx, n, string(kind), page[len(page)-1].name)
	}
	return all, err
}

// MoveReplicas pins the replicas or the leader of a store or a log to members, or removes its pins. It returns when
// the pins are stored, and the moves follow. It needs the admin permission. Errors: ErrNotFound, ErrInvalidArgument
// (a node is no member, or there are more nodes than replicas).
func (n *Node) MoveReplicas(ctx context.Context, kind PlacedKind, name string, o MoveOptions) error {
	if err := refuseInDaemon(ctx); err != nil {
		return err
	}
	return apiPlacementMove(ctx, n, string(kind), name, o.To, o.Leader, o.Unpin)
}

// A Recovery says what survived of a named store or a program's Raft group.
type Recovery struct {
	Source    string    // the member whose replica was used
	Time      time.Time // of the last write that survived; zero if there is none
	Survivors uint32    // of its voters
	Voters    uint32
	Warning   string // what may be missing, for people
}

// RecoverStore restarts a named store that has lost its majority for good, from its newest surviving replica. Writes
// that only the lost replicas had are missing. It needs the admin permission. Errors: ErrNotFound, ErrInvalidArgument
// (the majority is not lost), ErrCorrupt (no replica is left).
func (n *Node) RecoverStore(ctx context.Context, name string) (Recovery, error) {
	if err := refuseInDaemon(ctx); err != nil {
		return Recovery{}, err
	}
	return toRecovery(apiStoreRecover(ctx, n, name))
}

// RecoverGroup is RecoverStore for a program's Raft group. The member with the newest replica must have the group
// open, and becomes its only member.
func (n *Node) RecoverGroup(ctx context.Context, number uint64) (Recovery, error) {
	if err := refuseInDaemon(ctx); err != nil {
		return Recovery{}, err
	}
	return toRecovery(apiGroupRecover(ctx, n, number))
}

func toRecovery(r apiRecovery, err error) (Recovery, error) {
	recovery := Recovery{Source: r.source, Survivors: r.survivors, Voters: r.voters, Warning: r.warning}
	if r.time != 0 {
		recovery.Time = time.Unix(0, int64(r.time))
	}
	return recovery, err
}
