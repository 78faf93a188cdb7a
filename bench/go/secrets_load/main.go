// Command secrets_load is the load of bench/layers/secrets.py, for aspen or Vault. bench/measuring/harness.py describes what it prints.
package main

import (
	"bytes"
	"encoding/json"
	"flag"
	"io"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const secretCount = 64

var (
	address     = flag.String("vault", "", "Vault's address; without it, aspen with ASPEN_TICKET")
	certificate = flag.String("certificate", "", "Vault's certificate")
	audit       = flag.String("audit", "", "the file of Vault's audit device, if it is to have one")
	work        = flag.String("work", "get", "get, encrypt, put or issue")
	inFlight    = flag.Int("in-flight", 64, "concurrent loops")
	seconds     = flag.Float64("seconds", 1, "to measure, after a fifth as long of warm-up")

	value = bytes.Repeat([]byte("0123456789abcdef"), 4)
)

type system interface {
	get(name string) []byte
	put(name string)
	encrypt() string
	decrypt(ciphertext string) []byte
	issue() string
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](result T, err error) T {
	check(err)
	return result
}

func report(line map[string]any) { check(json.NewEncoder(os.Stdout).Encode(line)) }

func name(number int) string { return "s" + strconv.Itoa(number%secretCount) }

// prepare returns the operation, which reports whether its result is intact.
func prepare(s system) func(loop, step int) bool {
	switch *work {
	case "get":
		for number := range secretCount {
			s.put(name(number))
		}
		return func(loop, step int) bool { return bytes.Equal(s.get(name(loop+step)), value) }
	case "put":
		return func(loop, _ int) bool { s.put(name(loop)); return true }
	case "encrypt":
		sample := s.encrypt()
		if !bytes.Equal(s.decrypt(sample), value) {
			log.Fatal("the ciphertext does not decrypt")
		}
		return func(int, int) bool { return len(s.encrypt()) == len(sample) }
	default:
		return func(int, int) bool { return strings.HasPrefix(s.issue(), "-----BEGIN CERTIFICATE") }
	}
}

func measure(operation func(loop, step int) bool) {
	length := time.Duration(*seconds * float64(time.Second))
	latencies := make([][]time.Duration, *inFlight)
	var ready, loops sync.WaitGroup
	for loop := range *inFlight { // opens the connections
		ready.Go(func() { operation(loop, 0) })
	}
	ready.Wait()
	start := time.Now().Add(length / 5)
	for loop := range *inFlight {
		loops.Go(func() {
			for step, began := 0, time.Since(start); began < length; step++ {
				if !operation(loop, step) {
					log.Fatal("a result is wrong")
				}
				now := time.Since(start)
				if now >= 0 && now < length {
					latencies[loop] = append(latencies[loop], now-began)
				}
				began = now
			}
		})
	}
	time.Sleep(time.Until(start))
	report(map[string]any{"measuring": true})
	loops.Wait()
	all := slices.Sorted(slices.Values(slices.Concat(latencies...)))
	if len(all) == 0 {
		log.Fatal("no operation completed")
	}
	report(map[string]any{"operations": len(all), "seconds": *seconds,
		"p50_us": all[len(all)/2].Microseconds(), "p99_us": all[len(all)*99/100].Microseconds()})
}

func main() {
	flag.Parse()
	open := openAspen
	if *address != "" {
		open = openVault
	}
	measure(prepare(open()))
	must(io.Copy(io.Discard, os.Stdin))
}
