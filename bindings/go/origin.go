package aspen

// #include "bridge.h"
import "C"

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"
)

// An origin tells the inspector who starts an operation. It travels in the context.
type origin struct{ handler, goroutine uint64 }

type originKey struct{}

type originContext struct {
	context.Context
	origin origin
}

func (c *originContext) Value(key any) any {
	if key == (originKey{}) {
		return &c.origin
	}
	return c.Context.Value(key)
}

func inHandler(ctx context.Context, handler uint64) context.Context {
	return &originContext{ctx, origin{handler: handler}}
}

// asGoroutine is for one operation of the calling goroutine. The program must never get the result.
func asGoroutine(ctx context.Context) context.Context {
	own := origin{goroutine: goroutineID()}
	if outer, ok := ctx.Value(originKey{}).(*origin); ok {
		own.handler = outer.handler
	}
	return &originContext{ctx, own}
}

// Finding a goroutine's id takes microseconds. So waits get one only while the process holds something, and only
// waitersMax times in each period.
const (
	waitersMax   = 64
	waiterPeriod = 100 * time.Millisecond
)

var (
	holds, recentWaiters atomic.Int32
	currentPeriod        atomic.Int64
	firstPeriod          = time.Now()
)

// asWaiter is asGoroutine for a call or a wait for a job, which can be part of a deadlock.
func asWaiter(ctx context.Context) context.Context {
	if holds.Load() == 0 {
		return ctx
	}
	if period := int64(time.Since(firstPeriod) / waiterPeriod); period != currentPeriod.Load() {
		currentPeriod.Store(period)
		recentWaiters.Store(0)
	}
	if recentWaiters.Load() >= waitersMax {
		return ctx
	}
	recentWaiters.Add(1)
	return asGoroutine(ctx)
}

// goroutineID is the number that stack dumps show, or 0 if their format has changed.
func goroutineID() (id uint64) {
	var dump [32]byte
	runtime.Stack(dump[:], false)
	for _, digit := range dump[len("goroutine "):] {
		if digit < '0' || digit > '9' {
			break
		}
		id = id*10 + uint64(digit-'0')
	}
	return id
}

// beginWithOrigin keeps other goroutines off the thread while it has the origin of ctx.
func beginWithOrigin(ctx context.Context, begin start, queue *C.aspen_cq_t, tag C.uint64_t) C.aspen_go_started_t {
	from, ok := ctx.Value(originKey{}).(*origin)
	if !ok {
		return begin(queue, tag)
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	C.aspen_set_origin(C.uint64_t(from.handler), C.uint64_t(from.goroutine), nil)
	defer C.aspen_set_origin(0, 0, nil)
	return begin(queue, tag)
}
