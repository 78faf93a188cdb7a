//go:build cgo

package aspen

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// A QueueItem is one delivery. Its methods return ErrFenced after an earlier ack or nack, or once the visibility
// timeout has expired.
type QueueItem struct {
	ID      uint64 // counts the queue's items, from 1
	Data    []byte
	Key     string
	Attempt int    // counts the item's deliveries, from 1
	Token   uint64 // rises with every delivery of the queue
	Reason  string // why the last attempt failed
	Headers map[string]string

	queue   *Queue
	receipt string
}

func (q *Queue) toItem(i apiQueueItem) *QueueItem {
	return &QueueItem{i.id, i.data, i.key, int(i.attempt), i.token, i.reason, i.headers, q, i.receipt}
}

// Ack removes the item from the queue.
func (i *QueueItem) Ack(ctx context.Context) error { return i.queue.AckMany(ctx, []*QueueItem{i}) }

// Nack retries the item after the queue's back-off. After its last attempt it becomes a dead letter.
func (i *QueueItem) Nack(ctx context.Context, reason string) error {
	return i.nack(ctx, apiNackActionRetry, reason, 0)
}

// NackAfter is like Nack, with a delay instead of the back-off.
func (i *QueueItem) NackAfter(ctx context.Context, delay time.Duration, reason string) error {
	if delay == 0 {
		delay = time.Nanosecond
	}
	return i.nack(ctx, apiNackActionRetry, reason, delay)
}

// Reject makes the item a dead letter without further attempts.
func (i *QueueItem) Reject(ctx context.Context, reason string) error {
	return i.nack(ctx, apiNackActionReject, reason, 0)
}

// Release returns the item to the front of the queue. The attempt does not count.
func (i *QueueItem) Release(ctx context.Context) error {
	return i.nack(ctx, apiNackActionRelease, "", 0)
}

func (i *QueueItem) nack(ctx context.Context, action int32, reason string, delay time.Duration) error {
	return apiQueueNack(ctx, i.queue.node, i.queue.name, []string{i.receipt}, action, reason, delay)
}

// A Worker takes items or jobs until it or its node is closed.
type Worker struct {
	handle workerHandle
	done   <-chan struct{}
}

// A handler that times out is cancelled this much later, so that its return cannot acknowledge the item.
const overdueCancelDelay = 50 * time.Millisecond

func (q *Queue) startWorker(ctx context.Context, node *Node, name string, count uint32, visibility time.Duration,
	attemptsMax uint32, itemsMax uint64, backoff, dedupWindow time.Duration) (*apiWorker, error) {
	return apiQueueWork(ctx, node, name, count, visibility, attemptsMax, itemsMax, backoff, dedupWindow,
		q.options.AttemptTimeout, q.options.RetryFor, q.options.DeadKeys)
}

// Work starts calling handler on up to concurrency goroutines. Returning nil acks the item; an error or a panic nacks
// it. The worker outlives ctx. A handler's context ends when its item is handed back, or the node closes.
func (q *Queue) Work(ctx context.Context, concurrency int,
	handler func(context.Context, *QueueItem) error) (*Worker, error) {
	if handler == nil {
		return nil, localError(ErrInvalidArgument, "the handler is nil")
	}
	handle, err := takeWith(ctx, q, concurrency, q.startWorker)
	if err != nil {
		return nil, err
	}
	running, cancel := context.WithCancel(context.Background())
	var failures failureLog
	go func() {
		defer cancel()
		defer handle.close()
		receive("the worker of queue "+q.name, handle, apiWorkerNext, func(item apiQueueItem) {
			settle, quiet := apiWorkerFail, false
			go containWithStack(func() error {
				taken := q.toItem(item)
				run := func(ctx context.Context) error {
					if q.options.AttemptTimeout > 0 {
						var cancel context.CancelFunc
						ctx, cancel = context.WithTimeout(ctx, q.options.AttemptTimeout+overdueCancelDelay)
						defer cancel()
					}
					return handler(ctx, taken)
				}
				if err := q.node.Process(inHandler(running, item.handler), taken, run); err != nil {
					quiet = errors.Is(err, ErrShutdown)
					if isPermanentPayload(err) {
						settle = apiWorkerReject
					}
					return err
				}
				quiet = true // this fails only when the node is closed
				return apiWorkerFinish(handle, item.token)
			}, func(reason, stack string) {
				if !quiet && running.Err() == nil {
					failures.report(fmt.Sprintf("attempt %d of item %d of queue %s", item.attempt, item.id, q.name), stack)
				}
				_ = settle(handle, item.token, reason)
			})
		})
	}()
	return &Worker{handle, running.Done()}, nil
}

// Close stops taking items. It does not wait for running handlers, whose results still count.
func (w *Worker) Close() { w.handle.close() }

// Done is closed when the worker is closed and its handlers have returned, or when the node closes.
func (w *Worker) Done() <-chan struct{} { return w.done }
