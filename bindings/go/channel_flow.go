package aspen

// #include "bridge.h"
import "C"

import (
	"context"
	"runtime"
	"strings"
	"time"
	"unsafe"
)

const (
	pacedCount       = 32 // the engine's largest default batch
	readCountMax     = 1024
	quickBatch       = 50 * time.Millisecond // a batch that took less is followed by a larger one
	progressInterval = 100 * time.Millisecond
)

// publish is Publish without options. In a burst it crosses to C once, and allocates nothing.
func (n *Node) publish(ctx context.Context, channel string, data []byte) error {
	usual := channel != "" && len(channel) <= C.ASPEN_GO_CHANNEL_BYTES_MAX && strings.IndexByte(channel, 0) < 0
	usual = usual && ctx.Err() == nil
	timeoutNs := timeout(ctx)
	n.mu.RLock()
	if !usual || n.closing {
		n.mu.RUnlock()
		return apiChannelPublish(ctx, n, channel, data, nil, false)
	}
	name := *(**C.char)(unsafe.Pointer(&channel)) // unsafe.StringData needs Go 1.20
	started := C.aspen_go_publish(n.pointer, name, C.size_t(len(channel)), first(data), C.size_t(len(data)), timeoutNs)
	n.mu.RUnlock()
	if code := Code(started.status); code != C.ASPEN_OK {
		return localError(code, code.info().text)
	}
	if started.op == nil {
		return nil
	}
	q, _ := theQueue() // opening the node has made it
	op, cq, tag := q.expect()
	if cq != nil {
		C.aspen_op_set_queue(started.op, cq, tag)
	}
	op.wait(ctx, started.op)
	runtime.KeepAlive(n)
	defer op.free()
	if op.result.status != C.ASPEN_OK {
		return op.err(ctx)
	}
	return nil
}

// A messageBatch is what a subscription fetched last.
//
// The engine's default batch is small, so that a reader that slows down is not taken for frozen. A fast reader gets
// larger ones. They are handed on in parts of the default size, between which an ack shows the engine its progress.
type messageBatch struct {
	subscribed
	unread            []apiChannelMessage
	count             int
	fetched, reported time.Time
}

func (b *messageBatch) nextPart(ctx context.Context) ([]apiChannelMessage, error) {
	if len(b.unread) == 0 {
		countMax := 0
		if b.unlimited && b.count >= pacedCount && time.Since(b.fetched) < quickBatch {
			countMax = atMost(2*b.count, readCountMax)
		}
		messages, err := apiSubscriptionNext(ctx, b.handle, uint32(countMax))
		if err != nil {
			return nil, err
		}
		b.unread, b.count, b.fetched = messages, len(messages), time.Now()
		b.reported = b.fetched
	} else if time.Since(b.reported) >= progressInterval {
		b.reported = time.Now()
		_ = apiSubscriptionAck(ctx, b.handle) // the next fetch reports the cause
	}
	part := b.unread[:atMost(len(b.unread), pacedCount)]
	b.unread = b.unread[len(part):]
	return part, nil
}

func atMost(value, limit int) int {
	if value < limit {
		return value
	}
	return limit
}
