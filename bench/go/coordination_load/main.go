// Command coordination_load is the load generator of bench/coordination, bench/event_logs and bench/slow_disk. It runs
// the same closed loop against each system, through that system's Go client, and prints one JSON document.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"log"
	"os"
	"slices"
	"sync"
	"time"
)

var (
	work     = flag.String("work", "", "a system and a load, such as aspen-lock or jetstream-queue")
	target   = flag.String("target", "", "a file with aspen's ticket, a data directory, or the peer's address")
	name     = flag.String("name", "bench", "of the lock, queue or log")
	clients  = flag.Int("clients", 1, "concurrent loops")
	backlog  = flag.Int("backlog", 0, "items that wait in the queue throughout, or records to fill a log to")
	prefetch = flag.Int("prefetch", 0, "the most items that are taken ahead; 0: each client takes its own")
	seconds  = flag.Float64("seconds", 1, "to measure, after a fifth as long of warm-up")
	period   = flag.Duration("period", 0, "print a count this often until killed, instead of the document")
)

// A step is one iteration of a client's loop. It reports whether the iteration counts.
type step func(client int) bool

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func measure(run step) map[string]float64 {
	length := time.Duration(*seconds * float64(time.Second))
	start := time.Now().Add(length / 5)
	end := start.Add(length)
	latencies := make([][]time.Duration, *clients)
	var loops sync.WaitGroup
	for client := range *clients {
		loops.Go(func() {
			for before := time.Now(); before.Before(end); before = time.Now() {
				counts := run(client)
				if now := time.Now(); counts && now.After(start) && now.Before(end) {
					latencies[client] = append(latencies[client], now.Sub(before))
				}
			}
		})
	}
	loops.Wait()
	all := slices.Concat(latencies...)
	if len(all) == 0 {
		log.Fatal("no operation completed; measure for longer")
	}
	slices.Sort(all)
	return map[string]float64{
		"per_s":  float64(len(all)) / *seconds,
		"p50_ms": all[len(all)/2].Seconds() * 1e3,
		"p99_ms": all[len(all)*99/100].Seconds() * 1e3,
	}
}

func main() {
	flag.Parse()
	if *work == "aspen-fill" {
		check(json.NewEncoder(os.Stdout).Encode(fillLog(context.Background())))
		return
	}
	prepare := map[string]func(context.Context) (step, func()){
		"aspen-lock": aspenLock, "etcd-lock": etcdLock, "aspen-queue": aspenQueue, "jetstream-queue": jetStreamQueue,
		"aspen-log": aspenLog, "embedded-log": embeddedLog, "jetstream-log": jetStreamLog, "redis-log": redisLog,
		"aspen-put": aspenPut, "etcd-put": etcdPut,
	}[*work]
	if prepare == nil {
		log.Fatalf("unknown -work %q", *work)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute+time.Duration(*seconds*2)*time.Second)
	defer cancel()
	run, finish := prepare(ctx)
	if *period > 0 {
		printCounts(run, *period)
	}
	result := measure(run)
	finish()
	check(json.NewEncoder(os.Stdout).Encode(result))
}
