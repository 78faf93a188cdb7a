//go:build cgo

package aspen

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// A Scope owns the work that it starts, which ends when it is closed, at its deadline, or when this process dies.
// Close it also after its deadline.
type Scope struct {
	node   *Node
	handle *apiScope
	closed atomic.Bool
	outer  *Scope
	inner  *sync.Map // its open inner scopes, as keys; a pointer, so that the type is comparable
}

// ScopeOptions are the options of a scope. The zero value has the defaults.
type ScopeOptions struct {
	Lease    time.Duration // how long its jobs and daemons outlive a dead process: 10 s by default
	Name     string        // for the errors of the jobs that it cancels
	Deadline time.Duration // it ends by itself after this time, and its operations fail with ErrDeadlineExceeded
}

// Scope opens a scope. The context applies only to opening it.
func (n *Node) Scope(ctx context.Context, o ScopeOptions) (*Scope, error) {
	handle, err := apiScopeOpen(ctx, n, o.Lease, o.Name, o.Deadline)
	if err != nil {
		return nil, err
	}
	n.retainHandle(handle)
	return &Scope{node: n, handle: handle, inner: new(sync.Map)}, nil
}

// Scope opens an inner scope, which ends before this one and has its Lease.
func (s *Scope) Scope(ctx context.Context, o ScopeOptions) (*Scope, error) {
	handle, err := apiScopeOpenInner(ctx, s.handle, 0, o.Name, o.Deadline)
	if err != nil {
		return nil, err
	}
	s.node.retainHandle(handle)
	inner := &Scope{node: s.node, handle: handle, outer: s, inner: new(sync.Map)}
	s.inner.Store(inner, nil)
	return inner, nil
}

// Submit is like Jobs.Submit. Error: ErrFenced once the scope's lease is lost.
func (s *Scope) Submit(ctx context.Context, kind string, payload any) (*Job, error) {
	return s.SubmitWith(ctx, kind, payload, SubmitOptions{})
}

// SubmitWith is Submit with options, except for DedupID, ActiveID and Signal.
func (s *Scope) SubmitWith(ctx context.Context, kind string, payload any, o SubmitOptions) (*Job, error) {
	body, err := encodeJobValue(payload)
	if err != nil {
		return nil, err
	}
	op := Operation{Kind: OperationJobSubmit, Name: kind, Headers: o.Headers, Count: 1}
	job, err := sendFor(ctx, s.node, op, func(ctx context.Context, out outgoing) (apiScopeJob, error) {
		given, own, err := o.sent(out)
		if err != nil {
			return apiScopeJob{}, err
		}
		return apiScopeSubmit(ctx, s.handle, kind, body.Data, body.JSON, given, own)
	})
	if err != nil {
		return nil, err
	}
	return s.node.Jobs().Get(job.id), nil
}

// Spawn is like Daemons.Spawn. Error: ErrFenced once the scope's lease is lost.
func (s *Scope) Spawn(ctx context.Context, kind, name string, options ...SpawnOption) (*DaemonHandle, error) {
	var o spawnOptions
	for _, option := range options {
		option(&o)
	}
	err := apiScopeSpawn(ctx, s.handle, kind, name, o.on, o.volatile, o.mailbox, o.rejectWhenFull, o.restartOnError,
		o.attemptsMax, o.checkpointInterval, o.snapshot, o.parent, o.tags, o.spread, o.where, o.wait)
	if err != nil {
		return nil, err
	}
	info, err := apiDaemonGet(ctx, s.node, name, 0)
	if err != nil {
		return nil, err
	}
	return &DaemonHandle{node: s.node, name: name, life: info.life}, nil
}

// Supervise is like Daemons.Supervise. The supervisor is stopped when the scope ends.
func (s *Scope) Supervise(
	ctx context.Context, name string, children []Child, o SupervisorOptions,
) (*DaemonGroup, error) {
	var l childLists
	if err := l.add("", children...); err != nil {
		return nil, err
	}
	group, err := apiScopeSupervise(ctx, s.handle, name, l.names, l.kinds, o, l.apiSupervisorOptions)
	return s.node.Daemons().groupHandle(apiDaemonGroup{name: name, kind: "supervisor", life: group.life}, err)
}

// ReplicaGroup is like Daemons.ReplicaGroup. The group is stopped when the scope ends.
func (s *Scope) ReplicaGroup(
	ctx context.Context, kind, name string, size uint32, o DaemonGroupOptions,
) (*DaemonGroup, error) {
	group, err := apiScopeReplicaGroup(ctx, s.handle, kind, name, size, o)
	return s.node.Daemons().groupHandle(apiDaemonGroup{name: name, life: group.life}, err)
}

// ForkGroup is like Daemons.ForkGroup. The group is stopped when the scope ends.
func (s *Scope) ForkGroup(
	ctx context.Context, parent, name string, size uint32, o DaemonGroupOptions,
) (*DaemonGroup, error) {
	group, err := apiScopeForkGroup(ctx, s.handle, parent, name, size, o, 0)
	return s.node.Daemons().groupHandle(apiDaemonGroup{name: name, life: group.life}, err)
}

// StandbyGroup is like Daemons.StandbyGroup. The group is stopped when the scope ends.
func (s *Scope) StandbyGroup(
	ctx context.Context, kind, name string, size uint32, o DaemonGroupOptions,
) (*DaemonGroup, error) {
	group, err := apiScopeStandbyGroup(ctx, s.handle, kind, name, size, o)
	return s.node.Daemons().groupHandle(apiDaemonGroup{name: name, life: group.life}, err)
}

// Close ends inner scopes, cancels the jobs and waits for their handlers, and then stops the daemons and groups. If the
// context ends first, they still end, in the background. Further calls do nothing.
func (s *Scope) Close(ctx context.Context) error {
	if s.closed.Swap(true) {
		return nil
	}
	defer s.release()
	return apiScopeFinish(ctx, s.handle)
}

func (s *Scope) release() {
	s.node.releaseHandle(s.handle)
	s.handle.close()
	if s.outer != nil {
		s.outer.inner.Delete(s)
	}
	s.inner.Range(func(key, _ any) bool {
		if inner := key.(*Scope); !inner.closed.Swap(true) {
			inner.release()
		}
		return true
	})
}
