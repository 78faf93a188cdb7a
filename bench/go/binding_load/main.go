// Command binding_load is an echo service, its callers, gets and channel loads. It uses aspen, or grpc-go when
// built with `-tags grpc`. bench/measuring/harness.py describes what it prints.
//
// usage: binding_load serve|call|get|channel [options]
package main

import (
	"bytes"
	"encoding/json"
	"flag"
	"io"
	"log"
	"math"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

const bucketsPerE = 100 // so a percentile is accurate to 1%

var (
	target   = flag.String("target", "", "what the server printed")
	inFlight = flag.Int("in-flight", 1, "concurrent loops")
	seconds  = flag.Float64("seconds", 1, "to measure, after a fifth as long of warm-up")

	body = []byte("0123456789abcdef0123456789abcdef")
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func report(line map[string]any) { check(json.NewEncoder(os.Stdout).Encode(line)) }

func measure(operation func() []byte) {
	operation() // connects
	length := time.Duration(*seconds * float64(time.Second))
	start := time.Now().Add(length / 5)
	var buckets [30 * bucketsPerE]atomic.Int64
	var loops sync.WaitGroup
	for range *inFlight {
		loops.Go(func() {
			for began := time.Since(start); began < length; {
				if result := operation(); !bytes.Equal(result, body) {
					log.Fatalf("the result is %q", result)
				}
				now := time.Since(start)
				if now >= 0 && now < length {
					buckets[int(math.Log(float64(now-began+1))*bucketsPerE)].Add(1)
				}
				began = now
			}
		})
	}
	time.Sleep(time.Until(start))
	report(map[string]any{"measuring": true})
	loops.Wait()
	var operations int64
	for i := range buckets {
		operations += buckets[i].Load()
	}
	microseconds := func(percent int64) float64 {
		i := 0
		for left := operations * percent / 100; left > 0; i++ {
			left -= buckets[i].Load()
		}
		return math.Exp(float64(i-1)/bucketsPerE) / 1e3
	}
	report(map[string]any{"operations": operations, "seconds": *seconds, "p50_us": microseconds(50), "p99_us": microseconds(99)})
}

func main() {
	if len(os.Args) < 2 || works[os.Args[1]] == nil {
		log.Fatal("usage: binding_load serve|call|get|channel [options]")
	}
	check(flag.CommandLine.Parse(os.Args[2:]))
	if size, err := strconv.Atoi(os.Getenv("BODY_BYTES")); err == nil {
		body = bytes.Repeat(body, size/len(body))
	}
	works[os.Args[1]]()
	must(io.Copy(io.Discard, os.Stdin))
}
