//go:build cgo

package aspen

import (
	"context"
	"time"
)

// LockOptions say how a lock is acquired.
type LockOptions struct {
	TTL    time.Duration // how long it outlasts a dead node; 0: 10 s
	Shared bool          // a read lock, which excludes only writers
	NoWait bool          // fail with ErrInUse instead of waiting
}

// HoldOptions configure a semaphore, an election or a barrier.
type HoldOptions struct {
	TTL time.Duration // how soon this node's death is noticed; 0: 10 s
}

// A Held is a held lock or permit. The node renews it until it is released.
type Held struct {
	Fence
	handle *apiHeld
	lost   chan struct{}
}

func newHeld(handle *apiHeld, err error) (*Held, error) {
	if err != nil {
		return nil, err
	}
	state, err := apiHeldInfo(context.Background(), handle)
	if err != nil {
		handle.close()
		return nil, err
	}
	held := &Held{Fence{state.name, state.token}, handle, make(chan struct{})}
	holds.Add(1)
	go func() { // also keeps the garbage collector from releasing it
		defer holds.Add(-1)
		if end, err := apiHeldWaitLost(context.Background(), handle); err != nil || end.lost {
			close(held.lost)
		}
	}()
	return held, nil
}

// Lost is closed when the lease ends, or could not be renewed in time, before the release.
func (h *Held) Lost() <-chan struct{} { return h.lost }

// Release releases it, even if ctx is done. It returns ErrFenced if it was lost before.
func (h *Held) Release(ctx context.Context) error {
	defer h.Close()
	return apiHeldRelease(ctx, h.handle)
}

// Close releases it without waiting. It may be called again.
func (h *Held) Close() { h.handle.close() }

// Lock waits for a lock until ctx is done. Locks are not reentrant. Errors: ErrFenced (the lease expired while waiting),
// ErrWrongKind. Nothing is held after an error.
func (n *Node) Lock(ctx context.Context, name string, options LockOptions) (*Held, error) {
	return n.LockAll(ctx, []string{name}, options)
}

// TryLock is Lock with NoWait.
func (n *Node) TryLock(ctx context.Context, name string, options LockOptions) (*Held, error) {
	options.NoWait = true
	return n.Lock(ctx, name, options)
}

// LockAll acquires all of the locks or none. Such calls cannot deadlock each other, whatever the order of the names.
func (n *Node) LockAll(ctx context.Context, names []string, options LockOptions) (*Held, error) {
	return newHeld(apiLockAcquire(asGoroutine(ctx), n, names, options.TTL, options.NoWait, options.Shared))
}

// A Semaphore is a number of permits, granted in the order of the requests.
type Semaphore struct {
	node    *Node
	name    string
	permits uint32
	ttl     time.Duration
}

// Semaphore names a semaphore. All its users give the same number of permits.
func (n *Node) Semaphore(name string, permits uint32, options HoldOptions) *Semaphore {
	return &Semaphore{n, name, permits, options.TTL}
}

// Acquire waits for count permits. Errors: as Node.Lock.
func (s *Semaphore) Acquire(ctx context.Context, count uint32) (*Held, error) {
	return newHeld(apiSemaphoreAcquire(asGoroutine(ctx), s.node, s.name, s.permits, count, s.ttl, false))
}

// TryAcquire fails with ErrInUse instead of waiting.
func (s *Semaphore) TryAcquire(ctx context.Context, count uint32) (*Held, error) {
	return newHeld(apiSemaphoreAcquire(asGoroutine(ctx), s.node, s.name, s.permits, count, s.ttl, true))
}

// An Election lets candidates lead one at a time, in the order in which they campaigned.
type Election struct {
	node *Node
	name string
	ttl  time.Duration
}

// A Leader is the winner of an election.
type Leader struct {
	Value []byte
	Token uint64
}

// A Leadership is held by the leader of an election.
type Leadership struct{ *Held }

// Resign hands the leadership to the next candidate, as Release does.
func (l *Leadership) Resign(ctx context.Context) error { return l.Release(ctx) }

// Election names an election.
func (n *Node) Election(name string, options HoldOptions) *Election {
	return &Election{n, name, options.TTL}
}

// Campaign waits to become the leader, and publishes value. Errors: as Node.Lock.
func (e *Election) Campaign(ctx context.Context, value []byte) (*Leadership, error) {
	held, err := newHeld(apiElectionCampaign(asGoroutine(ctx), e.node, e.name, value, e.ttl, false))
	if err != nil {
		return nil, err
	}
	return &Leadership{held}, nil
}

// Leader returns the current leader, or nil.
func (e *Election) Leader(ctx context.Context) (*Leader, error) {
	leader, err := apiElectionLeader(ctx, e.node, e.name)
	if err != nil || leader.token == 0 {
		return nil, err
	}
	return &Leader{leader.value, leader.token}, nil
}

// Observe delivers the current leader, if there is one, and then each new one. The context applies only to opening it.
func (e *Election) Observe(ctx context.Context) (*Stream[Leader], error) {
	handle, err := apiElectionObserve(ctx, e.node, e.name)
	if err != nil {
		return nil, err
	}
	return newStream(func(ctx context.Context) ([]Leader, error) {
		leaders, err := apiLeaderWatchNext(ctx, handle)
		return convertAll(leaders, func(l apiLeader) Leader { return Leader{l.value, l.token} }), err
	}, handle.close), nil
}

// A Barrier is one party of a reusable barrier.
type Barrier struct{ handle *apiBarrier }

// Barrier joins a barrier. Until the result is closed, this node's death breaks the barrier.
func (n *Node) Barrier(ctx context.Context, name string, parties uint32, options HoldOptions) (*Barrier, error) {
	handle, err := apiBarrierJoin(ctx, n, name, parties, options.TTL)
	if err != nil {
		return nil, err
	}
	return &Barrier{handle}, nil
}

// Wait waits for all parties and returns the round, from 1. It fails with ErrBarrierBroken if a party died or stopped
// waiting; the next call starts a new round.
func (b *Barrier) Wait(ctx context.Context) (uint64, error) {
	round, err := apiBarrierWait(ctx, b.handle)
	return round.number, err
}

// Close leaves the barrier. It may be called again.
func (b *Barrier) Close() { b.handle.close() }
