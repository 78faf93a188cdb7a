package aspen

// #include "bridge.h"
import "C"

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"
)

// entriesPerRead is how many entries of a reply one crossing brings.
const entriesPerRead = 256

// An operation of the engine, in flight or finished.
//
// It is started, cancelled, read and freed by the one goroutine that waits for it, so that it cannot be
// cancelled after it was freed.
type operation struct {
	done   chan struct{}
	result C.aspen_go_result_t // once done
}

// start makes an operation of the engine, on its queue and with its tag.
type start func(queue *C.aspen_cq_t, tag C.uint64_t) C.aspen_go_started_t

// directCall holds the last arguments of a function of aspen.h that starts an operation.
type directCall struct {
	queue *C.aspen_cq_t
	tag   C.uint64_t
	op    *C.aspen_op_t
	given C.aspen_call_options_t
}

// options returns call options that set only the deadline of ctx.
func (c *directCall) options(ctx context.Context) *C.aspen_call_options_t {
	c.given = C.aspen_call_options_t{struct_size: C.sizeof_aspen_call_options_t, timeout_ns: timeout(ctx)}
	return &c.given
}

// direct starts an operation through aspen.h. That costs one allocation, which reads and writes of keys avoid by
// going through bridge.h.
func direct(begin func(*directCall) C.int32_t) start {
	return func(queue *C.aspen_cq_t, tag C.uint64_t) C.aspen_go_started_t {
		c := &directCall{queue: queue, tag: tag}
		status := begin(c)
		return C.aspen_go_started_t{op: c.op, status: status}
	}
}

// finishedUnqueued is the status of a start whose operation has finished without the queue.
const finishedUnqueued = -1

// loneReadWaitNs covers waking the engine, and is too short to delay a cancellation or other goroutines noticeably.
const loneReadWaitNs = 100_000

var readsInFlight atomic.Int32

// runRead is run, of a read that the engine may answer from memory. A lone read first waits on its own thread, which
// saves the way through the poller and the scheduler. Concurrent reads share that cost, and must not hold a thread each.
func (n *Node) runRead(ctx context.Context, begin start) (*operation, error) {
	defer readsInFlight.Add(-1)
	if readsInFlight.Add(1) > 1 {
		return n.run(ctx, begin)
	}
	return n.run(ctx, func(queue *C.aspen_cq_t, tag C.uint64_t) C.aspen_go_started_t {
		started := begin(nil, 0)
		if started.status != C.ASPEN_OK {
			return started
		}
		if C.aspen_op_wait(started.op, loneReadWaitNs) == C.ASPEN_OK {
			started.status = finishedUnqueued
		} else if queue != nil {
			C.aspen_op_set_queue(started.op, queue, tag)
		}
		return started
	})
}

// run starts an operation and waits for it; when ctx is done first, it is asked to end, and still waited for.
// One without error is the caller's to free.
func run(ctx context.Context, begin start) (*operation, error) {
	op, err := complete(ctx, begin)
	if err == nil && op.result.status != C.ASPEN_OK {
		defer op.free()
		return nil, op.err(ctx)
	}
	return op, err
}

// runReporting is run, of an operation whose text is wanted although it fails.
func runReporting(ctx context.Context, begin start, text *string) error {
	op, err := complete(ctx, begin)
	if err != nil {
		return err
	}
	defer op.free()
	*text = C.GoString(op.result.text)
	if op.result.status != C.ASPEN_OK {
		return op.err(ctx)
	}
	return nil
}

// complete gives a completed operation, which is the caller's to free.
func complete(ctx context.Context, begin start) (*operation, error) {
	if ctx.Err() != nil {
		return nil, contextError(ctx, "before the call")
	}
	q, err := theQueue()
	if err != nil {
		return nil, err
	}
	op, cq, tag := q.expect()
	started := beginWithOrigin(ctx, begin, cq, tag)
	if started.status != C.ASPEN_OK {
		q.forget(tag)
		if started.status == finishedUnqueued {
			if op.done != nil {
				doneChannels.Put(op.done)
			}
			C.aspen_go_read(started.op, &op.result)
			return op, nil
		}
		code := Code(started.status)
		return nil, localError(code, code.info().text)
	}
	op.wait(ctx, started.op)
	return op, nil
}

func (op *operation) wait(ctx context.Context, started *C.aspen_op_t) {
	if op.done == nil {
		op.waitOnThread(ctx, started)
		return
	}
	if cancelled := ctx.Done(); cancelled == nil {
		<-op.done
	} else {
		select {
		case <-op.done:
		case <-cancelled:
			C.aspen_op_cancel(started)
			<-op.done
		}
	}
	doneChannels.Put(op.done)
}

func (op *operation) free() { C.aspen_op_free(op.result.op) }

var spareOperations = sync.Pool{New: func() any { return new(operation) }}

// recycle is free for a caller that reads nothing of op afterwards.
func (op *operation) recycle() {
	op.free()
	*op = operation{}
	spareOperations.Put(op)
}

func (op *operation) err(ctx context.Context) *Error {
	err := &Error{
		Code:      Code(op.result.status),
		Message:   C.GoString(op.result.message),
		Applied:   Applied(op.result.applied),
		Retryable: op.result.retryable != 0,
	}
	if op.result.from_handler != 0 {
		op.readRemote(err)
	}
	return completeError(ctx, err, uint64(op.result.revision))
}

// readRemote copies what the handler of a failed call has sent.
func (op *operation) readRemote(err *Error) {
	var header C.aspen_header_t
	var headers, trailers []C.aspen_header_t
	for C.aspen_op_reply_header(op.result.op, C.size_t(len(headers)), &header) != 0 {
		headers = append(headers, header)
	}
	for C.aspen_op_reply_trailer(op.result.op, C.size_t(len(trailers)), &header) != 0 {
		trailers = append(trailers, header)
	}
	err.RemoteMessage = C.GoString(C.aspen_op_remote_message(op.result.op))
	err.setMetadata(headerMap(headers), headerMap(trailers))
}

func headerMap(list []C.aspen_header_t) map[string]string {
	if len(list) == 0 {
		return nil
	}
	return apiHeaders(&list[0], C.size_t(len(list)))
}

// completeError adds to an error of the engine what follows from its code.
func completeError(ctx context.Context, err *Error, revision uint64) *Error {
	// The engine knows only that it was cancelled. The caller is to hear why.
	if err.Code == ErrCancelled && ctx.Err() == context.DeadlineExceeded {
		err.Code = ErrDeadlineExceeded
		err.Message = strings.Replace(err.Message, "the caller cancelled the operation", "the context's deadline passed", 1)
		err.Message = strings.Replace(err.Message, " was cancelled: ", " timed out: ", 1)
		err.Retryable = err.Code.info().retryable
	}
	if err.Code == ErrCancelled || err.Code == ErrDeadlineExceeded {
		err.cause = ctx.Err()
	}
	if err.Code == ErrCompacted {
		err.Revision = revision
	}
	if err.Code == ErrRemote {
		err.Status = int(revision)
		err.Message, err.RemoteStack, _ = strings.Cut(err.Message, stackHeading)
	}
	err.nested = err.Code == ErrBadRequest
	err.Name = err.Code.String()
	err.explain()
	return err
}

// entry copies the operation's first entry; nil without one.
func (op *operation) entry() *Entry {
	if op.result.entry_count == 0 {
		return nil
	}
	entry := copyEntry(&op.result.first)
	return &entry
}

// entries copies all of the operation's entries.
func (op *operation) entries() []Entry {
	count := int(op.result.entry_count)
	entries := make([]Entry, 0, count)
	var block [entriesPerRead]C.aspen_go_entry_t
	for len(entries) < count {
		size := count - len(entries)
		if size > len(block) {
			size = len(block)
		}
		C.aspen_go_entries(op.result.op, C.size_t(len(entries)), &block[0], C.size_t(size))
		for i := range block[:size] {
			entries = append(entries, copyEntry(&block[i]))
		}
	}
	return entries
}

// continuation copies where a range goes on; nil at its end.
func (op *operation) continuation() []byte {
	if op.result.more == 0 {
		return nil
	}
	return append([]byte{}, borrow(op.result.continuation, op.result.continuation_size)...)
}

// copyEntry puts key and value into one allocation; appending to one does not reach the other.
func copyEntry(from *C.aspen_go_entry_t) Entry {
	entry := &from.entry
	key, value := borrow(entry.key, entry.key_size), borrow(entry.value, entry.value_size)
	both := make([]byte, len(key)+len(value))
	copy(both, key)
	copy(both[len(key):], value)
	return Entry{
		Key:            both[:len(key):len(key)],
		Value:          both[len(key):],
		CreateRevision: uint64(entry.create_revision),
		ModRevision:    uint64(entry.mod_revision),
		Version:        uint64(entry.version),
		Lease:          uint64(from.lease),
	}
}

// borrow views C memory as a slice, for as long as the operation it belongs to is not freed.
func borrow(data *C.uint8_t, size C.size_t) []byte {
	if size == 0 {
		return nil
	}
	return unsafe.Slice((*byte)(unsafe.Pointer(data)), int(size))
}

// lend gives a slice whose first element can be pointed to. (C tells empty bytes from none by the pointer.)
func lend(data []byte) []byte {
	if len(data) == 0 {
		return nothing[:]
	}
	return data
}

var nothing [1]byte

// first points to the first byte, or, without one, to a byte that is not to be read.
func first(data []byte) *C.uint8_t { return (*C.uint8_t)(unsafe.Pointer(&lend(data)[0])) }

// timeout is what is left until the deadline of ctx, in nanoseconds; 0, the engine's default, without one.
func timeout(ctx context.Context) C.int64_t {
	deadline, ok := ctx.Deadline()
	if !ok {
		return 0
	}
	if left := time.Until(deadline); left > 0 {
		return C.int64_t(left)
	}
	return 1
}
