//go:build cgo

package aspen

import (
	"context"
	"math"
	"time"
)

// A Counter is an integer that starts at 0.
type Counter struct {
	node *Node
	name string
}

// Counter names a counter.
func (n *Node) Counter(name string) *Counter { return &Counter{n, name} }

// Add returns the new value. It fails with ErrLimitExceeded instead of overflowing.
func (c *Counter) Add(ctx context.Context, delta int64) (int64, error) {
	number, err := apiCounterAdd(ctx, c.node, c.name, delta)
	return number.value, err
}

// Get returns the current value.
func (c *Counter) Get(ctx context.Context) (int64, error) {
	number, err := apiCounterGet(ctx, c.node, c.name)
	return number.value, err
}

// Set replaces the value.
func (c *Counter) Set(ctx context.Context, value int64) error {
	_, err := apiCounterSet(ctx, c.node, c.name, value)
	return err
}

// Delete deletes the counter, which frees its name.
func (c *Counter) Delete(ctx context.Context) error { return apiCounterDelete(ctx, c.node, c.name) }

// SequenceOptions configure a sequence.
type SequenceOptions struct {
	Block uint32 // how many numbers the node reserves at once; 0: 100
}

// A Sequence hands out unique numbers, from 1, with gaps.
type Sequence struct {
	node  *Node
	name  string
	block uint32
}

// Sequence names a sequence.
func (n *Node) Sequence(name string, options SequenceOptions) *Sequence {
	return &Sequence{n, name, options.Block}
}

// Next returns the next number of this node's block.
func (s *Sequence) Next(ctx context.Context) (int64, error) {
	number, err := apiSequenceNext(ctx, s.node, s.name, s.block)
	return number.value, err
}

// Reserve reserves count consecutive numbers and returns the first.
func (s *Sequence) Reserve(ctx context.Context, count uint32) (int64, error) {
	number, err := apiSequenceReserve(ctx, s.node, s.name, count)
	return number.value, err
}

// RateLimiterOptions configure a rate limiter.
type RateLimiterOptions struct {
	Burst uint32 // the bucket's size; 0: one second's tokens
}

// A RateLimiter is a token bucket that all nodes share.
type RateLimiter struct {
	node     *Node
	name     string
	interval time.Duration // 0 for an invalid rate, which the engine refuses
	burst    uint32
}

// RateLimiter names a bucket that gains rate tokens per second.
func (n *Node) RateLimiter(name string, rate float64, options RateLimiterOptions) *RateLimiter {
	limiter := &RateLimiter{node: n, name: name, burst: options.Burst}
	if rate >= 1e-9 && rate <= 1e9 {
		limiter.interval = time.Duration(math.Round(1e9 / rate))
	}
	return limiter
}

// Acquire waits for count tokens. It fails at once if they would come after the context's deadline.
func (r *RateLimiter) Acquire(ctx context.Context, count uint32) error {
	return apiRateLimiterAcquire(ctx, r.node, r.name, r.interval, count, r.burst)
}

// TryAcquire takes count tokens if the bucket has them now.
func (r *RateLimiter) TryAcquire(ctx context.Context, count uint32) (bool, error) {
	decision, err := apiRateLimiterTry(ctx, r.node, r.name, r.interval, count, r.burst)
	return decision.allowed, err
}
