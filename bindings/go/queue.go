package aspen

// #include "bridge.h"
import "C"

import (
	"os"
	"sync"
	"syscall"
)

// resultsPerDrain is how many finished operations one crossing brings at most.
const resultsPerDrain = 256

// A queue brings completions from the engine to the goroutines that wait for them.
//
// There is one in a process, drained by one goroutine. That goroutine sleeps in the runtime's poller on the
// queue's descriptor, as it would on a socket, so that waiting occupies no thread (a thread in aspen_cq_wait
// would have to be woken and to find a processor for every batch) and a finished operation costs a share of one
// crossing. Operations are known to C by a tag, never by a Go pointer.
type queue struct {
	cq      *C.aspen_cq_t
	mu      sync.Mutex
	waiting map[C.uint64_t]*operation
	lastTag C.uint64_t
}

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
	conn, err := pollable(int(C.aspen_cq_fd(q.cq)))
	if err != nil {
		C.aspen_cq_free(q.cq)
		return nil, localError(ErrIO, "no completion queue: "+err.Error())
	}
	go q.drain(conn)
	shared.queue = q
	return q, nil
}

// pollable gives a duplicate of fd to the runtime's poller; the original belongs to the engine.
func pollable(fd int) (syscall.RawConn, error) {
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
	return os.NewFile(uintptr(duplicate), "aspen_cq").SyscallConn()
}

// drain takes completions for ever. The poller tells edges, not levels, so it waits only when a drain has found
// the queue empty: a completion after that makes a new edge.
func (q *queue) drain(conn syscall.RawConn) {
	// In C memory, and never freed: cgo would check every pointer of a Go slice on each call.
	results := apiArray[C.aspen_go_result_t](new(apiInputs), resultsPerDrain)
	err := conn.Read(func(uintptr) bool {
		for {
			count := C.aspen_go_drain(q.cq, &results[0], C.size_t(len(results)))
			if count == 0 {
				return false
			}
			q.deliver(results[:count])
		}
	})
	panic("aspen: the completion queue cannot be waited for: " + err.Error())
}

// deliver wakes the goroutines after it has unlocked, because most of them start another operation at once.
func (q *queue) deliver(results []C.aspen_go_result_t) {
	var finished [resultsPerDrain]*operation
	q.mu.Lock()
	for i := range results {
		finished[i] = q.waiting[results[i].tag]
		delete(q.waiting, results[i].tag)
	}
	q.mu.Unlock()
	for i, op := range finished[:len(results)] {
		if op != nil {
			op.result = results[i]
			op.done <- struct{}{}
		}
	}
}

var doneChannels = sync.Pool{New: func() any { return make(chan struct{}, 1) }}

// expect makes the operation of a new tag.
func (q *queue) expect() (*operation, C.uint64_t) {
	if simulated != nil {
		simulated.wake()
	}
	op := spareOperations.Get().(*operation)
	op.done = doneChannels.Get().(chan struct{})
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lastTag++
	q.waiting[q.lastTag] = op
	return op, q.lastTag
}

// forget is for a tag with which no operation was started.
func (q *queue) forget(tag C.uint64_t) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.waiting, tag)
}
