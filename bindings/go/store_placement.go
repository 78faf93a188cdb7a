//go:build cgo

package aspen

import "context"

// PlacedKind says whether a name is that of a named store or of an event log.
type PlacedKind string

// The kinds of Raft groups that are placed on members.
const (
	PlacedStore PlacedKind = "store"
	PlacedLog   PlacedKind = "log"
)

// Placement says where a store or a log is. Nodes are given by their ids.
type Placement struct {
	Name         string
	Replicas     int      // that it should have
	Nodes        []string // that should hold a replica
	Leader       string   // "": no member says that it leads
	Adding       []string // of Nodes, those whose replica is being copied
	Removing     []string // that hold a replica until the move ends
	PinnedNodes  []string
	PinnedLeader string // "": none
}

// MoveOptions are the changes that MoveReplicas makes. Pins that they do not name stay.
type MoveOptions struct {
	To     []string // node ids that replace the pinned nodes; at most one for each replica
	Leader string   // replaces the pinned leader, which also holds a replica
	Unpin  bool     // first removes all pins
}

// Placements lists the stores or logs that the node may use, by name.
func (n *Node) Placements(ctx context.Context, kind PlacedKind) (all []Placement, err error) {
	page, err := apiPlacementList(ctx, n, string(kind), "")
	for len(page) > 0 {
		for _, p := range page {
			all = append(all, Placement{
				p.name, int(p.replicas), p.nodes, p.leader, p.adding, p.removing, p.pinnedNodes, p.pinnedLeader,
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
