//go:build cgo

package aspen

import "context"

// A GroupLeader is the leader of a group, as this node knows it.
type GroupLeader struct {
	ID   string
	Term uint64
}

// QueryLocal is Query without contacting other members: it needs no quorum, and the answer may be stale.
func (g *Group) QueryLocal(ctx context.Context, question []byte) ([]byte, error) {
	return apiGroupQueryLocal(ctx, g.node, g.number, question)
}

// WaitOnline waits until a leader has a quorum and this node has caught up. Only ctx limits a wait.
func (g *Group) WaitOnline(ctx context.Context) (GroupLeader, error) {
	return g.waitFor(ctx, apiGroupConditionOnline, "")
}

// WaitIsLeader waits until this node is the leader. Errors: ErrNotFound once the group is closed.
func (g *Group) WaitIsLeader(ctx context.Context) (GroupLeader, error) {
	return g.waitFor(ctx, apiGroupConditionLeader, "")
}

// WaitLeaderChanged waits for a leader other than the node with id known; "" stands for the current leader.
func (g *Group) WaitLeaderChanged(ctx context.Context, known string) (GroupLeader, error) {
	return g.waitFor(ctx, apiGroupConditionLeaderChanged, known)
}

func (g *Group) waitFor(ctx context.Context, condition int32, known string) (GroupLeader, error) {
	leader, err := apiGroupWait(ctx, g.node, g.number, condition, known)
	return GroupLeader{ID: leader.id, Term: leader.term}, err
}
