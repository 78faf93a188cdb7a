package aspen

// #include <stdlib.h>
// #include "bridge.h"
import "C"

import (
	"context"
	"time"
	"unsafe"
)

// A StateMachine is what a group replicates (Node.OpenGroup). It lives in the program's memory and begins empty: what
// it had before a restart comes back through Load and Apply.
//
// What Apply does may depend on nothing but the state and the command: no clock, no random number, no order of a map,
// nothing outside. One goroutine calls the methods, one at a time, and waits for each: so none of them waits for a call
// of the group. Answers are at most Limits().ValueBytes. The slices a method is given are its own.
type StateMachine interface {
	// Apply carries out a command, in the same order on all members; who proposed it gets the answer. With an error it
	// is refused, on all members alike: who proposed it gets ErrInvalidArgument with the error's text.
	Apply(command Command) ([]byte, error)
	// Query answers a question, and changes nothing. An error is told to who asked, as one of Apply.
	Query(question []byte) ([]byte, error)
	// Save gives all of the state, of any size. After an error the log is kept, and Save called again later.
	Save() ([]byte, error)
	// Load replaces the state by one that Save gave, here or on another member. An error stops the group on this node.
	Load(state []byte) error
}

// A Command is what somebody has proposed to a group.
type Command struct {
	Index uint64    // grows with every command, from the group's beginning on
	Time  time.Time // when it was proposed, in UTC: the same on all members, and never before that of an earlier one
	Data  []byte
}

// A worker has a state machine do what the engine has for it to do, on a goroutine of its own.
//
// That goroutine does not know the node, so that a node that was forgotten is collected, and closed, which ends it.
type worker struct {
	machine StateMachine
	pointer *C.aspen_machine_t
	stop    context.CancelFunc
	ended   chan struct{} // closed when the machine is not used any more
}

// employ begins to work; what ends it is that the group is closed on the node, or stop.
func (n *Node) employ(machine StateMachine) (*worker, error) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	if n.closing {
		return nil, localError(ErrShutdown, "the node is closed")
	}
	ctx, stop := context.WithCancel(context.Background())
	w := &worker{machine: machine, stop: stop, ended: make(chan struct{})}
	if status := C.aspen_machine_new(&w.pointer); status != C.ASPEN_OK {
		stop()
		code := Code(status)
		return nil, localError(code, code.info().text)
	}
	workers := n.workers
	workers.Add(1)
	go func() {
		defer workers.Done()
		defer close(w.ended)
		defer C.aspen_machine_free(w.pointer)
		defer stop()
		w.work(ctx)
	}()
	return w, nil
}

func (w *worker) work(ctx context.Context) {
	for {
		op, err := run(ctx, direct(func(c *directCall) C.int32_t {
			return C.aspen_machine_next(w.pointer, c.queue, c.tag, &c.op)
		}))
		if err != nil {
			return
		}
		w.carryOut(op)
	}
}

// carryOut does the operation's jobs, and frees it.
func (w *worker) carryOut(op *operation) {
	defer op.free()
	var job C.aspen_job_t
	for i := C.size_t(0); C.aspen_op_job(op.result.op, i, &job) == C.ASPEN_OK; i++ {
		answer, err := w.do(&job)
		if err != nil {
			text := C.CString(err.Error())
			C.aspen_job_refuse(op.result.op, i, text)
			C.free(unsafe.Pointer(text))
			continue
		}
		a := lend(answer)
		C.aspen_job_answer(op.result.op, i, unsafe.Pointer(&a[0]), C.size_t(len(answer)))
	}
}

func (w *worker) do(job *C.aspen_job_t) ([]byte, error) {
	data := clone(borrow(job.data, job.data_size))
	switch job.kind {
	case C.ASPEN_JOB_LOAD:
		return nil, w.machine.Load(data)
	case C.ASPEN_JOB_APPLY:
		return w.machine.Apply(Command{uint64(job.index), time.Unix(0, int64(job.time_unix_ns)).UTC(), data})
	case C.ASPEN_JOB_QUERY:
		return w.machine.Query(data)
	default:
		return w.machine.Save()
	}
}
