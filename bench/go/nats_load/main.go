// Command nats_load is the NATS publisher and subscriber of bench/vs_nats. It runs until it is killed.
package main

import (
	"encoding/binary"
	"encoding/json"
	"flag"
	"log"
	"os"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	subject      = "bench"
	messageBytes = 128
	stampEvery   = 64
	lowRate      = 1000 // up to which every message is timed
)

var (
	address     = flag.String("address", "", "of the server")
	certificate = flag.String("certificate", "", "the server's; turns TLS on")
	subscribes  = flag.Bool("subscribe", false, "instead of publishing")
	seconds     = flag.Float64("seconds", 1, "of the subscriber's measurement, after a fifth as long of warm-up")
	rate        = flag.Int("rate", 0, "messages per second; 0: as many as possible")
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func printLine(line map[string]any) { check(json.NewEncoder(os.Stdout).Encode(line)) }

func connect() *nats.Conn {
	var options []nats.Option
	if *certificate != "" {
		options = append(options, nats.RootCAs(*certificate))
	}
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		connection, err := nats.Connect(*address, options...)
		if err == nil || time.Since(began) > 30*time.Second {
			check(err)
			return connection
		}
	}
}

// pacer keeps the schedule that bench/vs_nats describes.
type pacer struct{ due, seen, woke int64 }

// next waits until the next message is due, and returns the time from which its latency counts.
func (p *pacer) next() int64 {
	p.due += int64(time.Second) / int64(*rate)
	if p.due > p.seen {
		p.seen = time.Now().UnixNano()
	}
	for p.due > p.seen {
		time.Sleep(time.Millisecond)
		p.seen = time.Now().UnixNano()
		p.woke = p.seen
	}
	return max(p.due, p.woke)
}

func publish(connection *nats.Conn) {
	printLine(map[string]any{"ready": true})
	data := make([]byte, messageBytes)
	schedule := pacer{due: time.Now().UnixNano()}
	for count := 1; ; count++ {
		var stamp int64
		if *rate > 0 {
			if due := schedule.next(); *rate <= lowRate || count%stampEvery == 0 {
				stamp = due
			}
		} else if count%stampEvery == 0 {
			stamp = time.Now().UnixNano()
		}
		binary.LittleEndian.PutUint64(data, uint64(stamp))
		check(connection.Publish(subject, data))
	}
}

// meter returns the subscription's handler, which prints the two lines of bench/measuring/harness.py.
func meter() nats.MsgHandler {
	length := time.Duration(*seconds * float64(time.Second))
	var since time.Time
	var measuring, done bool
	var operations int
	var latencies []float64
	return func(message *nats.Msg) {
		if len(message.Data) != messageBytes {
			log.Fatal("a message is damaged")
		}
		operations++
		stamp := int64(binary.LittleEndian.Uint64(message.Data))
		if stamp == 0 || done {
			return
		}
		now := time.Now()
		switch {
		case since.IsZero():
			since = now
		case measuring:
			latencies = append(latencies, float64(now.UnixNano()-stamp)/1e3)
			if done = now.Sub(since) >= length; done {
				slices.Sort(latencies)
				printLine(map[string]any{"operations": operations, "seconds": now.Sub(since).Seconds(),
					"p50_us": latencies[len(latencies)/2], "p99_us": latencies[len(latencies)*99/100]})
			}
		case now.Sub(since) >= length/5:
			printLine(map[string]any{"measuring": true})
			since, measuring, operations = now, true, 0
		}
	}
}

func main() {
	flag.Parse()
	connection := connect()
	if !*subscribes {
		publish(connection)
	}
	subscription, err := connection.Subscribe(subject, meter())
	check(err)
	check(subscription.SetPendingLimits(-1, -1)) // or the client drops messages when its handler falls behind
	check(connection.Flush())
	printLine(map[string]any{"ready": true})
	select {}
}
