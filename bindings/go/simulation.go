//go:build cgo && aspensim && go1.25

package aspen

// #include <stdlib.h>
// #include "aspen_sim.h"
import "C"

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"
)

// A Host is what fails as one: the test (0), a member of the cluster (from 1), or a program.
type Host uint32

// A Program runs on a host, and again after each restart. A crash cancels ctx, and fails all calls with ErrShutdown.
type Program func(ctx context.Context, node *Node) error

// A Simulation is one run of a test. Durations are virtual, and a fault of duration 0 lasts until it is undone.
// Its methods panic on an argument that is not valid.
type Simulation struct {
	sim     *C.aspen_sim_t
	ctx     context.Context // ends with the run
	woken   chan struct{}
	faulted atomic.Bool

	mu       sync.Mutex
	programs []*started
	nodes    []*Node
}

type started struct {
	host      Host
	name      string
	program   Program
	starts    int64
	cancel    context.CancelFunc // nil while it is down
	connected atomic.Bool
}

func withText[T any](text string, use func(*C.char) T) T {
	copied := C.CString(text)
	defer C.free(unsafe.Pointer(copied))
	return use(copied)
}

// must calls a function that returns a status. The message of a refusal belongs to the thread.
func (s *Simulation) must(call func() C.int32_t) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer s.wake()
	if code := Code(call()); code != 0 && code != ErrShutdown {
		panic(localError(code, C.GoString(C.aspen_sim_message())))
	}
}

// Seed is that of this run.
func (s *Simulation) Seed() uint64 { return uint64(C.aspen_sim_seed(s.sim)) }

// Ticket is that of the cluster. It is also in $ASPEN_TICKET.
func (s *Simulation) Ticket() string { return C.GoString(C.aspen_sim_ticket(s.sim)) }

// Leader is the member that leads the default store, or 0.
func (s *Simulation) Leader() Host { return Host(C.aspen_sim_leader(s.sim)) }

// Note adds a line to the timeline.
func (s *Simulation) Note(text string) {
	withText(text, func(line *C.char) any { C.aspen_sim_note(s.sim, line); return nil })
}

func (s *Simulation) fail(text string) {
	withText(text, func(reason *C.char) any { C.aspen_sim_fail(s.sim, reason); return nil })
}

// Connect opens a client for the test, which need not be closed.
func (s *Simulation) Connect(ctx context.Context) (*Node, error) { return s.connect(ctx, 0) }

func (s *Simulation) connect(ctx context.Context, host Host) (*Node, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	C.aspen_sim_enter(s.sim, C.uint32_t(host))
	defer C.aspen_sim_enter(s.sim, 0)
	node, err := Connect(ctx, s.Ticket())
	if err == nil {
		withText(node.ID(), func(id *C.char) any { C.aspen_sim_adopt(s.sim, id); return nil })
	}
	return node, err
}

// Start runs a program with a client on a new host. It returns when the program waits for work, or after a second.
// If the program returns nil, its node serves on. An error fails the test; only a transient one of aspen's after a
// fault restarts the host instead.
func (s *Simulation) Start(name string, program Program) Host {
	var host C.uint32_t
	s.must(func() C.int32_t {
		return withText(name, func(text *C.char) C.int32_t { return C.aspen_sim_add_host(s.sim, text, &host) })
	})
	one := &started{host: Host(host), name: name, program: program}
	s.mu.Lock()
	s.programs = append(s.programs, one)
	s.mu.Unlock()
	for end := time.Now().Add(time.Second); time.Now().Before(end); {
		time.Sleep(5 * time.Millisecond)
		if one.connected.Load() && C.aspen_sim_host_busy(s.sim, host) == 0 {
			break
		}
	}
	return one.host
}

// Faults injects faults at random from now on: "all", or some of
// "crash,pause,partition,loss,latency,reset,slow-disk,full-disk,cancel". "none" ends them.
func (s *Simulation) Faults(kinds string) {
	s.faulted.Store(true)
	s.must(func() C.int32_t {
		return withText(kinds, func(text *C.char) C.int32_t { return C.aspen_sim_faults(s.sim, text) })
	})
}

func (s *Simulation) inject(action C.int32_t, host, other Host, duration time.Duration) {
	s.faulted.Store(true)
	s.must(func() C.int32_t {
		return C.aspen_sim_inject(s.sim, action, C.uint32_t(host), C.uint32_t(other), C.int64_t(duration))
	})
	s.followHosts()
}

// Crash cuts the host's power. It restarts after down.
func (s *Simulation) Crash(host Host, down time.Duration) {
	s.inject(C.ASPEN_SIM_CRASH, host, host, down)
}

// Restart starts a host that has crashed.
func (s *Simulation) Restart(host Host) { s.inject(C.ASPEN_SIM_RESTART, host, host, 0) }

// Pause stops the host's nodes. Its goroutines run on until they call one.
func (s *Simulation) Pause(host Host, d time.Duration) { s.inject(C.ASPEN_SIM_PAUSE, host, host, d) }

// Resume ends a pause.
func (s *Simulation) Resume(host Host) { s.inject(C.ASPEN_SIM_RESUME, host, host, 0) }

// Partition drops all packets between two hosts.
func (s *Simulation) Partition(a, b Host, d time.Duration) { s.inject(C.ASPEN_SIM_PARTITION, a, b, d) }

// Isolate partitions the host from all others.
func (s *Simulation) Isolate(host Host, d time.Duration) { s.Partition(host, host, d) }

// Heal ends all partitions.
func (s *Simulation) Heal() { s.inject(C.ASPEN_SIM_HEAL, 0, 0, 0) }

// FillDisk leaves no free space for the host's nodes.
func (s *Simulation) FillDisk(host Host, d time.Duration) {
	s.inject(C.ASPEN_SIM_FILL_DISK, host, host, d)
}

// FreeDisk undoes FillDisk.
func (s *Simulation) FreeDisk(host Host) { s.inject(C.ASPEN_SIM_FREE_DISK, host, host, 0) }

func (s *Simulation) wake() {
	select {
	case s.woken <- struct{}{}:
	default:
	}
}

func (s *Simulation) opened(node *Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nodes = append(s.nodes, node)
}

// followHosts cancels the programs of hosts that have crashed, and starts those of hosts that are up. It reports
// whether it did either.
func (s *Simulation) followHosts() (changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, one := range s.programs {
		starts := int64(C.aspen_sim_host_state(s.sim, C.uint32_t(one.host)))
		starts = max(starts, -starts)
		if one.cancel != nil && starts != one.starts {
			one.cancel()
			one.cancel, changed = nil, true
		}
		if starts > one.starts {
			ctx, cancel := context.WithCancel(s.ctx)
			one.starts, one.cancel, changed = starts, cancel, true
			go s.runProgram(ctx, one)
		}
	}
	return changed
}

func (s *Simulation) runProgram(ctx context.Context, one *started) {
	err := contained(func() error {
		node, err := s.connect(ctx, one.host)
		if err != nil {
			return err
		}
		one.connected.Store(true)
		return one.program(ctx, node)
	})
	var failure *Error
	switch {
	case err == nil || ctx.Err() != nil:
	case s.faulted.Load() && errors.As(err, &failure) &&
		(failure.Retryable || failure.Code == ErrDeadlineExceeded || failure.Code == ErrFenced):
		s.Note(one.name + " exits with " + err.Error())
		s.Crash(one.host, time.Second)
	default:
		s.fail(one.name + ": " + err.Error())
	}
}

func contained(run func() error) (err error) {
	defer func() {
		if thrown := recover(); thrown != nil {
			err = fmt.Errorf("panic: %v\n%s", thrown, debug.Stack())
		}
	}()
	return run()
}
