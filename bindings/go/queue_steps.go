package aspen

// #include "bridge.h"
import "C"

import "unsafe"

// enqueueStep has the arguments of aspen_batch_enqueue and aspen_txn_enqueue.
type enqueueStep struct {
	queue, key, dedupID *C.char
	delay               C.int64_t
}

func newEnqueueStep(queue string, options []ItemOption) (enqueueStep, error) {
	var in apiInputs
	item := itemOptionsOf(options)
	if len(item.headers) > 0 {
		return enqueueStep{}, localError(ErrInvalidArgument, "Enqueue takes no headers; use Queue.Put")
	}
	s := enqueueStep{in.text("queue", queue), in.text("key", item.key), in.text("dedupID", item.dedupID), C.int64_t(item.delay)}
	return s, in.err
}

// Enqueue appends an item to a queue, atomically with the writes. Its result is an empty Change.
func (b *Batch) Enqueue(queue string, data []byte, options ...ItemOption) *Batch {
	s, err := newEnqueueStep(queue, options)
	if err != nil {
		return b.refuse(err)
	}
	data = clone(data)
	return b.add(func(batch *C.aspen_batch_t) C.int32_t {
		return C.aspen_batch_enqueue(batch, s.queue, unsafe.Pointer(&lend(data)[0]), C.size_t(len(data)), s.delay, s.key, s.dedupID)
	})
}

// Ack acknowledges a queue's item, atomically with the writes. If it is no longer held, Apply returns ErrFenced.
func (b *Batch) Ack(item *QueueItem) *Batch {
	if err := b.outermost().kv.node.checkItem(item); err != nil {
		return b.refuse(err)
	}
	return b.add(func(batch *C.aspen_batch_t) C.int32_t {
		return C.aspen_batch_ack(batch, apiTerminated(item.queue.name), apiTerminated(item.receipt))
	})
}

// Enqueue appends an item to a queue, as part of the commit.
func (d *draft) Enqueue(queue string, data []byte, options ...ItemOption) error {
	s, err := newEnqueueStep(queue, options)
	if err != nil {
		return err
	}
	lent := lend(data)
	return d.change(func() C.int32_t {
		return C.aspen_txn_enqueue(d.pointer, s.queue, unsafe.Pointer(&lent[0]), C.size_t(len(data)), s.delay, s.key, s.dedupID)
	})
}

// Ack acknowledges a queue's item, as part of the commit. If it is no longer held, the commit returns ErrFenced.
func (d *draft) Ack(item *QueueItem) error {
	if err := d.node.checkItem(item); err != nil {
		return err
	}
	return d.change(func() C.int32_t {
		return C.aspen_txn_ack(d.pointer, apiTerminated(item.queue.name), apiTerminated(item.receipt))
	})
}
