//go:build cgo

package aspen

import (
	"context"
	"fmt"
	"math"
	"time"
)

// QueueOptions configure a Queue. Each put and take stores the non-zero ones, except Visibility, for all the queue's
// users.
type QueueOptions struct {
	Visibility  time.Duration // how long after this node's death its items are redelivered; 0: 30 s
	AttemptsMax uint32        // deliveries before an item becomes a dead letter; initially 5
	ItemsMax    uint64        // capacity, including dead letters; initially 10 million
	Backoff     time.Duration // the delay after the first nack, which doubles with each attempt; initially 100 ms
	DedupWindow time.Duration // how long a deduplication id is kept; initially 5 minutes

	// The rest applies to Work, which stores the last two with the queue.

	AttemptTimeout time.Duration // after it the handler's context ends, and its item is nacked; 0: none
	RetryFor       time.Duration // without AttemptsMax, an item is retried for so long
	DeadKeys       string        // "hold": the later items with a dead letter's key wait for it; initially "pass"
}

// A Queue is a durable work queue with at-least-once delivery. It holds no resources and needs no closing.
type Queue struct {
	node    *Node
	name    string
	options QueueOptions
}

// Queue returns a handle to a queue, which its first put or take creates.
func (n *Node) Queue(name string, options QueueOptions) *Queue { return &Queue{n, name, options} }

// Name is the queue's name.
func (q *Queue) Name() string { return q.name }

// An ItemOption changes how an item is put into a queue.
type ItemOption func(*itemOptions)

type itemOptions struct {
	delay        time.Duration
	key, dedupID string
	headers      map[string]string
}

func itemOptionsOf(options []ItemOption) (given itemOptions) {
	for _, option := range options {
		option(&given)
	}
	return given
}

// ItemDelay postpones the first delivery.
func ItemDelay(delay time.Duration) ItemOption { return func(o *itemOptions) { o.delay = delay } }

// ItemKey makes the items with this key be delivered one at a time, in order.
func ItemKey(key string) ItemOption { return func(o *itemOptions) { o.key = key } }

// ItemDedupID makes a later put with the same id add nothing and return the original item's id.
func ItemDedupID(id string) ItemOption { return func(o *itemOptions) { o.dedupID = id } }

// ItemHeaders are delivered with each item. Only Put and PutMany take them.
func ItemHeaders(headers map[string]string) ItemOption {
	return func(o *itemOptions) { o.headers = headers }
}

// Put appends an item of up to 1 MiB and returns its id once it is durable. Errors: ErrLimitExceeded (the queue is
// full), ErrWrongKind, ErrPermissionDenied.
func (q *Queue) Put(ctx context.Context, data []byte, options ...ItemOption) (uint64, error) {
	return q.PutMany(ctx, [][]byte{data}, options...)
}

// PutMany appends up to 1,000 items of 1 MiB in total, all or none, and returns the first of their consecutive ids.
func (q *Queue) PutMany(ctx context.Context, items [][]byte, options ...ItemOption) (uint64, error) {
	item, o := itemOptionsOf(options), q.options
	op := Operation{Kind: OperationQueuePut, Name: q.name, Headers: item.headers, Count: len(items)}
	change, err := sendFor(ctx, q.node, op, func(ctx context.Context, out outgoing) (apiQueueChange, error) {
		return apiQueuePut(ctx, q.node, q.name, items, item.delay, item.key, item.dedupID,
			o.AttemptsMax, o.ItemsMax, o.Backoff, o.DedupWindow, out.headers, out.optional)
	})
	return change.firstId, err
}

// takeWith calls one of the operations that have the options of a take.
func takeWith[T any](ctx context.Context, q *Queue, count int, call func(context.Context, *Node, string, uint32,
	time.Duration, uint32, uint64, time.Duration, time.Duration) (T, error)) (none T, err error) {
	if count < 1 || count > math.MaxInt32 {
		return none, localError(ErrInvalidArgument, fmt.Sprintf("cannot take %d items at a time", count))
	}
	o := q.options
	return call(ctx, q.node, q.name, uint32(count), o.Visibility, o.AttemptsMax, o.ItemsMax, o.Backoff, o.DedupWindow)
}

func (q *Queue) firstItem(items []apiQueueItem, err error) (*QueueItem, error) {
	if len(items) == 0 {
		return nil, err
	}
	return q.toItem(items[0]), nil
}

// Take waits for an item until ctx ends. The node holds the item until its Ack or Nack.
func (q *Queue) Take(ctx context.Context) (*QueueItem, error) {
	return q.firstItem(takeWith(ctx, q, 1, apiQueueTake))
}

// TryTake is like Take, but returns nil if no item is ready.
func (q *Queue) TryTake(ctx context.Context) (*QueueItem, error) {
	return q.firstItem(takeWith(ctx, q, 1, apiQueueTryTake))
}

// TakeMany is like Take, for 1 to count items. It does not wait for the batch to fill.
func (q *Queue) TakeMany(ctx context.Context, count int) ([]*QueueItem, error) {
	items, err := takeWith(ctx, q, count, apiQueueTake)
	return convertAll(items, q.toItem), err
}

// AckMany acknowledges up to 1,000 items: all of them, or after ErrFenced none.
func (q *Queue) AckMany(ctx context.Context, items []*QueueItem) error {
	for _, item := range items {
		if err := q.node.checkItem(item); err != nil {
			return err
		}
	}
	return apiQueueAck(ctx, q.node, q.name, convertAll(items, func(i *QueueItem) string { return i.receipt }))
}

// A DeadLetter is an item that used up its attempts or was rejected.
type DeadLetter struct {
	ID      uint64
	Data    []byte
	Key     string
	Attempt int    // how often it was delivered
	Reason  string // why the last attempt failed
	Headers map[string]string
}

// A PeekedItem is an item that is in its queue.
type PeekedItem struct {
	ID      uint64
	Data    []byte
	Key     string
	Attempt int    // how often it was delivered
	Reason  string // why the last attempt failed
	Headers map[string]string
	State   string // "waiting", "delayed" or "in_flight"
}

// Peek returns up to limit items (0: 10; at most 1,000) with ids above after, without taking them. The list ends once
// it has 16 MiB of data.
func (q *Queue) Peek(ctx context.Context, after uint64, limit uint32) ([]PeekedItem, error) {
	items, err := apiQueuePeek(ctx, q.node, q.name, after, limit)
	return convertAll(items, func(i apiQueueItem) PeekedItem {
		return PeekedItem{i.id, i.data, i.key, int(i.attempt), i.reason, i.headers, i.state}
	}), err
}

// DeadLetters returns a page of the dead letters with ids above after. An empty page is the end.
func (q *Queue) DeadLetters(ctx context.Context, after uint64) ([]DeadLetter, error) {
	page, err := apiQueueDeadLetters(ctx, q.node, q.name, after)
	return convertAll(page, func(i apiQueueItem) DeadLetter {
		return DeadLetter{ID: i.id, Data: i.data, Key: i.key, Attempt: int(i.attempt), Reason: i.reason, Headers: i.headers}
	}), err
}

// AllDeadLetters is the id with which Redrive and Discard affect every dead letter.
const AllDeadLetters uint64 = 0

// Redrive appends a dead letter to the queue again with no attempts counted, and returns how many it moved.
func (q *Queue) Redrive(ctx context.Context, id uint64) (uint64, error) {
	change, err := apiQueueRedrive(ctx, q.node, q.name, id)
	return change.items, err
}

// Discard deletes a dead letter, and returns how many it deleted.
func (q *Queue) Discard(ctx context.Context, id uint64) (uint64, error) {
	change, err := apiQueueDiscard(ctx, q.node, q.name, id)
	return change.items, err
}

// Delete deletes the queue with its items and settings. Error: ErrNotFound.
func (q *Queue) Delete(ctx context.Context) error { return apiQueueDelete(ctx, q.node, q.name) }

// QueueInfo holds a queue's counts and settings.
type QueueInfo struct {
	Name        string
	Ready       uint64
	Delayed     uint64
	Blocked     uint64 // behind an earlier item with the same key
	InFlight    uint64
	Dead        uint64
	Bytes       uint64
	Takers      uint64 // waiting takes
	Put         uint64 // since the queue was created
	Acked       uint64
	AttemptsMax uint32
	ItemsMax    uint64
}

func toQueueInfo(i apiQueueInfo) QueueInfo {
	return QueueInfo{
		Name: i.name, Ready: i.ready, Delayed: i.delayed, Blocked: i.blocked, InFlight: i.inFlight, Dead: i.dead,
		Bytes: i.bytes, Takers: i.takers, Put: i.put, Acked: i.acked, AttemptsMax: i.attemptsMax, ItemsMax: i.itemsMax,
	}
}

// Info reports the queue's counts and settings.
func (q *Queue) Info(ctx context.Context) (QueueInfo, error) {
	info, err := apiQueueGet(ctx, q.node, q.name)
	return toQueueInfo(info), err
}

// Queues returns all queues, by name.
func (n *Node) Queues(ctx context.Context) (all []QueueInfo, err error) {
	page, err := apiQueueList(ctx, n, "")
	for len(page) > 0 {
		all = append(all, convertAll(page, toQueueInfo)...)
		page, err = apiQueueList(ctx, n, page[len(page)-1].name)
	}
	return all, err
}
