//go:build cgo

package aspen

import (
	"context"
	"sync/atomic"
	"time"
)

// A Scope owns the jobs and daemons that it starts. They end when it is closed, or when this process dies.
type Scope struct {
	node   *Node
	handle *apiScope
	closed atomic.Bool
}

// ScopeOptions are the options of a scope. The zero value has the defaults.
type ScopeOptions struct {
	Lease time.Duration // how long its jobs and daemons outlive a dead process: 10 s by default
}

// Scope opens a scope. The context applies only to opening it.
func (n *Node) Scope(ctx context.Context, o ScopeOptions) (*Scope, error) {
	handle, err := apiScopeOpen(ctx, n, o.Lease, "", 0)
	if err != nil {
		return nil, err
	}
	n.retainHandle(handle)
	return &Scope{node: n, handle: handle}, nil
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

// Close cancels the jobs and waits for their handlers, and then shuts down and deletes the daemons. If the context
// ends first, they still end, in the background. Further calls do nothing.
func (s *Scope) Close(ctx context.Context) error {
	if s.closed.Swap(true) {
		return nil
	}
	defer s.handle.close()
	s.node.releaseHandle(s.handle)
	return apiScopeFinish(ctx, s.handle)
}
