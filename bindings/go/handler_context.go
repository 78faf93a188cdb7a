//go:build cgo

package aspen

import (
	"context"
	"sync"
	"time"
)

// A handlerContext is the context of an incoming call. Most handlers never ask whether it is done, so the standard
// context behind it, with its timer and its place among the service's children, is made only when one does.
type handlerContext struct {
	parent   context.Context
	call     *incomingCall
	origin   origin
	deadline time.Time // zero: none

	mu       sync.Mutex
	made     context.Context
	cancel   context.CancelFunc
	returned bool // the handler has
}

func (c *handlerContext) Deadline() (time.Time, bool) { return c.deadline, !c.deadline.IsZero() }
func (c *handlerContext) Done() <-chan struct{}       { return c.standard().Done() }
func (c *handlerContext) Err() error                  { return c.standard().Err() }

func (c *handlerContext) Value(key any) any {
	if key == (incomingCallKey{}) {
		return c.call
	}
	if key == (originKey{}) {
		return &c.origin
	}
	return c.standard().Value(key) // which lets derived contexts attach without a goroutine
}

func (c *handlerContext) standard() context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.made != nil {
		return c.made
	}
	if c.returned || c.deadline.IsZero() {
		c.made, c.cancel = context.WithCancel(c.parent)
	} else {
		c.made, c.cancel = context.WithDeadline(c.parent, c.deadline)
	}
	if c.returned {
		c.cancel()
	}
	return c.made
}

// Detached returns a context with the values of ctx, such as its trace, but without its deadline and cancellation. Use
// it in a handler for work that must outlive the call.
func Detached(ctx context.Context) context.Context { return detachedContext{ctx} }

type detachedContext struct{ values context.Context }

func (detachedContext) Deadline() (time.Time, bool) { return time.Time{}, false }
func (detachedContext) Done() <-chan struct{}       { return nil }
func (detachedContext) Err() error                  { return nil }
func (c detachedContext) Value(key any) any {
	if key == (originKey{}) {
		return nil // the handler does not wait for this work
	}
	return c.values.Value(key)
}

// interrupt cancels the context of a running handler.
func (c *handlerContext) interrupt() {
	c.standard()
	c.cancel()
}

// end cancels it once the handler has returned.
func (c *handlerContext) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.returned = true
	if c.cancel != nil {
		c.cancel()
	}
}
