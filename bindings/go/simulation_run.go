//go:build cgo && aspensim && go1.25

package aspen

// #include <stdlib.h>
// #include "aspen_sim.h"
// #include "bridge.h"
import "C"

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"
)

const (
	simulationStep = time.Millisecond // by which the world follows the clock of the goroutines
	settleStep     = 100 * time.Millisecond
	exitSecondsMax = 60 // for goroutines to return after the run
)

// SimulationOptions are how a test is simulated.
type SimulationOptions struct {
	Seeds    string        // such as "7", "1..200" or "exhaustive"; empty: "1..10". $ASPEN_SIM_SEEDS overrides it.
	Members  uint32        // 1 to 9; 0: 3
	BusyMax  time.Duration // a run fails after this much virtual time that could not be skipped; 0: an hour
	Defaults string        // a release such as "0.4", which is $ASPEN_DEFAULTS during the test
}

// Simulate runs test on a simulated cluster once for each seed, and more often to shrink a failure. A run fails if
// test returns an error or panics. The result has the seed, the replay command and the timeline's path.
// An exhaustive search logs how many schedules it saw, and whether it finished.
//
// It needs the build tag aspensim. Each run is a bubble of testing/synctest, so timers and contexts follow virtual
// time. A seed repeats its faults, but not the order of goroutines. The test must not be parallel.
func Simulate(t *testing.T, options SimulationOptions, test func(context.Context, *Simulation) error) error {
	t.Helper()
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	command := "ASPEN_SIM_SEEDS={seeds} go test -tags aspensim -count=1 -run '" + strings.ReplaceAll(pattern, "'", `'\''`) + "'"
	given := C.aspen_sim_options_t{
		struct_size: C.sizeof_aspen_sim_options_t,
		members:     C.uint32_t(options.Members),
		name:        C.CString(t.Name()),
		seeds:       C.CString(options.Seeds),
		command:     C.CString(command),
		busy_ns_max: C.int64_t(options.BusyMax),
		unordered:   1,
		scheduled:   1,
	}
	if options.Defaults != "" {
		given.defaults = C.CString(options.Defaults)
		defer t.Setenv(defaultsVariable, os.Getenv(defaultsVariable))
		t.Setenv(defaultsVariable, options.Defaults)
	}
	var sim *C.aspen_sim_t
	C.aspen_sim_new(&given, &sim)
	defer C.aspen_sim_free(sim)
	for _, text := range []*C.char{given.name, given.seeds, given.command, given.defaults} {
		C.free(unsafe.Pointer(text))
	}
	for C.aspen_sim_next(sim) != 0 {
		s := &Simulation{sim: sim}
		t.Setenv("ASPEN_TICKET", s.Ticket())
		t.Setenv("ASPEN_STORE", "")
		if err := s.runInBubble(t, test); err != nil {
			return err
		}
	}
	if report := C.GoString(C.aspen_sim_report(sim)); report != "" {
		return errors.New(strings.TrimSpace(report))
	}
	if summary := C.GoString(C.aspen_sim_summary(sim)); summary != "" {
		t.Log(summary)
	}
	return nil
}

func (s *Simulation) runInBubble(t *testing.T, test func(context.Context, *Simulation) error) (err error) {
	q := &queue{waiting: make(map[C.uint64_t]*operation)}
	if C.aspen_cq_new(&q.cq) != C.ASPEN_OK {
		return localError(ErrIO, "no completion queue: the process is out of descriptors")
	}
	defer C.aspen_cq_free(q.cq)
	outer := useQueue(q)
	simulated = s
	readsInFlight.Add(1) // a lone read would wait inside the library
	defer func() {
		readsInFlight.Add(-1)
		simulated = nil
		useQueue(outer)
		switch thrown := recover(); {
		case thrown == nil:
		case strings.Contains(fmt.Sprint(thrown), "deadlock"):
			s.fail("goroutines are still blocked after the run; make each one return when its context is done")
		default:
			err = fmt.Errorf("%v; the module needs `go 1.23` or later in go.mod", thrown)
		}
	}()
	synctest.Test(t, func(*testing.T) { s.run(q, test) })
	return nil
}

// useQueue also drops the pooled channels, because a channel cannot enter or leave a bubble.
func useQueue(q *queue) (before *queue) {
	shared.mu.Lock()
	defer shared.mu.Unlock()
	doneChannels = sync.Pool{New: doneChannels.New}
	before, shared.queue = shared.queue, q
	return before
}

func (s *Simulation) run(q *queue, test func(context.Context, *Simulation) error) {
	time.Sleep(time.Until(time.Unix(0, int64(C.aspen_sim_epoch(s.sim)))))
	ctx, cancel := context.WithCancel(context.Background())
	s.ctx, s.woken = ctx, make(chan struct{}, 1)
	var memory apiInputs
	defer memory.release(nil)
	results := apiArray[C.aspen_go_result_t](&memory, resultsPerDrain)
	drain := func() bool {
		count := C.aspen_go_drain(q.cq, &results[0], C.size_t(len(results)))
		q.deliver(results[:count])
		return count > 0
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := contained(func() error { return test(ctx, s) }); err != nil {
			s.fail(err.Error())
		}
		time.Sleep(settleStep)
		for C.aspen_sim_settle(s.sim) == 0 {
			time.Sleep(settleStep)
		}
	}()
	s.drive(drain, done)
	cancel()
	C.aspen_sim_end(s.sim)
	for second := 0; second < exitSecondsMax; second++ {
		s.mu.Lock()
		for _, node := range s.nodes {
			node.beginClose()
		}
		s.mu.Unlock()
		for synctest.Wait(); drain(); synctest.Wait() {
		}
		time.Sleep(time.Second)
	}
}

// drive keeps the world at the time of the bubble, which passes only while all goroutines are blocked.
func (s *Simulation) drive(drain func() bool, done <-chan struct{}) {
	began := time.Now()
	lag := func() C.int64_t { return C.int64_t(time.Since(began)) - C.aspen_sim_now(s.sim) }
	for active := began; ; {
		synctest.Wait()
		if C.aspen_sim_advance(s.sim, C.int64_t(time.Since(began))) != C.ASPEN_OK {
			return
		}
		if changed := s.followHosts(); drain() || changed {
			active = time.Now()
			continue
		}
		if lag() > 0 {
			continue
		}
		// An answer of a handler wakes nobody here, so the steps grow only with the silence.
		idle := time.Duration(C.aspen_sim_skip(s.sim, 0))
		step := time.NewTimer(max(simulationStep, min(idle, time.Since(active)/1000)))
		select {
		case <-done:
			return
		case <-s.woken:
			step.Stop()
		case <-step.C:
		}
		if idle > 0 {
			C.aspen_sim_skip(s.sim, lag())
		}
	}
}
