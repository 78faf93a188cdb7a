//go:build cgo

package aspen

import (
	"context"
	"time"
)

// A Revocation is a revoked ticket or node.
type Revocation struct {
	ID   string // a ticket id (ticket-...) or a node id
	By   string // the node that asked for it
	Time time.Time
}

// A RevokedMember says what was revoked with a removed member.
type RevokedMember struct {
	Revoked []string // the node's id, then its ticket's if that was revoked
	Warning string   // why its ticket was not revoked; otherwise empty
}

// A Belonging is something that a ticket has left in the cluster, and that acts without its node.
type Belonging struct {
	Kind string // such as schedule, hook or job
	Name string // of a schedule or a hook: the job kind, a space and its own name
	Fate string // what a revocation does to it: stopped, cancelled or kept
}

func toRevocation(r apiRevocation) Revocation {
	return Revocation{ID: r.id, By: r.by, Time: time.UnixMilli(int64(r.timeUnixMs))}
}

// Revoke revokes a ticket, with everything made from it, or one node, for good. The target is a ticket, a ticket id or
// a node id. It needs the admin permission, and fails with ErrInvalidArgument if it would cut off a quorum or this node.
func (n *Node) Revoke(ctx context.Context, target string) (Revocation, error) {
	return n.revoke(ctx, target, false)
}

// RevokeKeepingWork is Revoke for a replaced ticket. Its schedules, timers and other stored work go on, until a Revoke.
func (n *Node) RevokeKeepingWork(ctx context.Context, target string) (Revocation, error) {
	return n.revoke(ctx, target, true)
}

func (n *Node) revoke(ctx context.Context, target string, keepWork bool) (Revocation, error) {
	if err := refuseInDaemon(ctx); err != nil {
		return Revocation{}, err
	}
	entry, err := apiRevoke(ctx, n, target, keepWork)
	if err != nil {
		return Revocation{}, err
	}
	return toRevocation(entry), nil
}

// RevokeMember removes a member and revokes it, with its ticket unless another member or this node depends on that.
func (n *Node) RevokeMember(ctx context.Context, nodeID string) (RevokedMember, error) {
	if err := refuseInDaemon(ctx); err != nil {
		return RevokedMember{}, err
	}
	member, err := apiRevokeMember(ctx, n, nodeID)
	return RevokedMember{Revoked: member.revoked, Warning: member.warning}, err
}

// Revocations returns the revoked tickets and nodes, oldest first. It needs the admin permission.
func (n *Node) Revocations(ctx context.Context) ([]Revocation, error) {
	entries, err := apiRevocations(ctx, n)
	return convertAll(entries, toRevocation), err
}

// Belongings returns what a ticket, or one made from it, has left in the cluster: at most 1,000 entries for jobs, and
// as many for daemons. The target is a ticket or its id, revoked or not. It needs the admin permission.
func (n *Node) Belongings(ctx context.Context, target string) ([]Belonging, error) {
	all, err := apiBelongings(ctx, n, target)
	return convertAll(all, func(b apiBelonging) Belonging { return Belonging{b.kind, b.name, b.fate} }), err
}

// WaitRevoked waits until this node loses its access, and then returns ErrPermissionDenied or ErrGrantExpired.
func (n *Node) WaitRevoked(ctx context.Context) error {
	return apiWaitRevoked(ctx, n)
}
