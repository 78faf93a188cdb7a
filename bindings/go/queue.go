package aspen

// #include "bridge.h"
import "C"

import (
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// resultsPerDrain is how many finished operations one crossing brings at most.
const resultsPerDrain = 256

// A queue brings completions from the engine to the goroutines that wait for them.
//
// There is one in a process, drained by one goroutine. That goroutine sleeps in the runtime's poller on the
// queue's descriptor, as it would on a socket, so that waiting occupies no thread (a thread in aspen_cq_wait
// would have to be woken and to find a processor for every batch) and a finished operation costs a share of one
// crossing. Operations are known to C by a tag, never by a Go pointer.
//
// The goroutine runs only while a node is open or an operation is in flight, so leak checkers find none afterwards.
type queue struct {
	cq      *C.aspen_cq_t
	mu      sync.Mutex
	waiting map[C.uint64_t]*operation
	lastTag C.uint64_t

	file     *os.File // nil in a simulation, which drains the queue itself
	draining bool
}

// openNodes counts the nodes that have not begun to close.
var openNodes atomic.Int32

var shared struct {
	mu    sync.Mutex
	queue *queue
}

// simulated is set during a run of Simulate, which has to know of every operation and node.
var simulated interface {
	wake()
	opened(node *Node)
}

// theQueue makes the queue when it is first needed. It lives as long as the process.
func theQueue() (*queue, error) {
	shared.mu.Lock()
	defer shared.mu.Unlock()
	if shared.queue != nil {
		return shared.queue, nil
	}
	q := &queue{waiting: make(map[C.uint64_t]*operation)}
	if C.aspen_cq_new(&q.cq) != C.ASPEN_OK {
		return nil, localError(ErrIO, "no completion queue: the process is out of descriptors")
	}
	file, err := pollable(int(C.aspen_cq_fd(q.cq)))
	if err != nil {
		C.aspen_cq_free(q.cq)
		return nil, localError(ErrIO, "no completion queue: "+err.Error())
	}
	q.file = file
	shared.queue = q
	return q, nil
}

// pollable gives a duplicate of fd to the runtime's poller; the original belongs to the engine.
func pollable(fd int) (*os.File, error) {
	syscall.ForkLock.RLock()
	duplicate, err := syscall.Dup(fd)
	if err == nil {
		syscall.CloseOnExec(duplicate)
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, os.NewSyscallError("dup", err)
	}
	// Otherwise the poller does not take it.
	if err := syscall.SetNonblock(duplicate, true); err != nil {
		syscall.Close(duplicate)
		return nil, os.NewSyscallError("fcntl", err)
	}
	return os.NewFile(uintptr(duplicate), "aspen_cq"), nil
}

// drain takes completions until the queue is idle. The poller tells edges, not levels, so it waits only when a drain
// has found the queue empty: a completion after that makes a new edge.
func (q *queue) drain() {
	// In C memory: cgo would check every pointer of a Go slice on each call.
	var memory apiInputs
	defer memory.release(nil)
	results := apiArray[C.aspen_go_result_t](&memory, resultsPerDrain)
	conn, _ := q.file.SyscallConn() // fails only for nil
	for q.keepsDraining() {
		err := conn.Read(func(uintptr) bool {
			for {
				count := C.aspen_go_drain(q.cq, &results[0], C.size_t(len(results)))
				if count == 0 {
					return false
				}
				q.deliver(results[:count])
			}
		})
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			panic("aspen: the completion queue cannot be waited for: " + err.Error())
		}
	}
}

// isIdle requires the lock.
func (q *queue) isIdle() bool { return len(q.waiting) == 0 && openNodes.Load() == 0 }

// interruptIfIdle makes drain call keepsDraining. It requires the lock.
func (q *queue) interruptIfIdle() {
	if q.draining && q.isIdle() {
		_ = q.file.SetReadDeadline(time.Unix(1, 0))
	}
}

func (q *queue) keepsDraining() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	_ = q.file.SetReadDeadline(time.Time{})
	q.draining = !q.isIdle()
	return q.draining
}

// deliver wakes the goroutines after it has unlocked, because most of them start another operation at once.
func (q *queue) deliver(results []C.aspen_go_result_t) {
	var finished [resultsPerDrain]*operation
	q.mu.Lock()
	for i := range results {
		finished[i] = q.waiting[results[i].tag]
		delete(q.waiting, results[i].tag)
	}
	q.interruptIfIdle()
	q.mu.Unlock()
	for i, op := range finished[:len(results)] {
		if op != nil {
			op.result = results[i]
			op.done <- struct{}{}
		}
	}
}

// doneChannels gives nil rather than a channel of a bubble, which drain may not use.
var doneChannels = sync.Pool{New: func() any {
	if inBubble() {
		return nil
	}
	return make(chan struct{}, 1)
}}

// expect makes an operation, and gives the queue and the tag to start it with. In a bubble there may be no queue.
func (q *queue) expect() (*operation, *C.aspen_cq_t, C.uint64_t) {
	if simulated != nil {
		simulated.wake()
	}
	op := spareOperations.Get().(*operation)
	op.done, _ = doneChannels.Get().(chan struct{})
	q.mu.Lock()
	defer q.mu.Unlock()
	starts := !q.draining && q.file != nil
	if op.done == nil || starts && inBubble() {
		op.done = nil
		q.interruptIfIdle()
		return op, nil, 0
	}
	if starts {
		q.draining = true
		go q.drain()
	}
	q.lastTag++
	q.waiting[q.lastTag] = op
	return op, q.cq, q.lastTag
}

// forget is for a tag with which no operation was started.
func (q *queue) forget(tag C.uint64_t) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.waiting, tag)
	q.interruptIfIdle()
}
