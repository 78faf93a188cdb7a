// Command memberlist_nodes is hashicorp/memberlist in bench/mesh, with its LAN settings, encryption and no compression.
// bench/measuring/swarm.py describes the commands and their output.
package main

import (
	"bufio"
	"crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

const workerPrefix = "worker-"

var (
	target   = flag.String("target", "", "the seeds' addresses, with commas between them")
	count    = flag.Int("count", 1, "of the nodes")
	port     = flag.Int("port", 0, "of a seed")
	failures atomic.Int64
)

// worker follows which workers one node takes for live.
type worker struct {
	sync.Mutex
	list   *memberlist.Memberlist
	name   string
	live   int
	failed []string
}

func (w *worker) NotifyJoin(node *memberlist.Node)  { w.note(node, 1) }
func (w *worker) NotifyLeave(node *memberlist.Node) { w.note(node, -1) }
func (w *worker) NotifyUpdate(*memberlist.Node)     {}

func (w *worker) note(node *memberlist.Node, change int) {
	if !strings.HasPrefix(node.Name, workerPrefix) {
		return
	}
	w.Lock()
	defer w.Unlock()
	w.live += change
	if change < 0 {
		w.failed = append(w.failed, node.Name)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func join(name string, events memberlist.EventDelegate) *memberlist.Memberlist {
	config := memberlist.DefaultLANConfig()
	config.Name = name
	config.BindAddr = "127.0.0.1"
	config.BindPort = *port
	config.SecretKey = []byte("a benchmark key.")
	config.EnableCompression = false // it takes much of the CPU time, and aspen has none
	config.LogOutput = io.Discard
	config.Events = events
	list, err := memberlist.Create(config)
	check(err)
	for {
		if _, err := list.Join(strings.Split(*target, ",")); err == nil {
			return list
		}
		failures.Add(1)
		time.Sleep(100 * time.Millisecond)
	}
}

func leave(list *memberlist.Memberlist) {
	if err := list.Leave(5 * time.Second); err != nil {
		log.Print(err)
	}
	check(list.Shutdown())
}

func report(workers []worker) map[string]any {
	ids, live, failed := []string{}, []int{}, []string{}
	for i := range workers {
		one := &workers[i]
		one.Lock()
		if one.list != nil {
			ids = append(ids, one.name)
		}
		live = append(live, one.live)
		failed = append(failed, one.failed...)
		one.failed = nil
		one.Unlock()
	}
	return map[string]any{"ids": ids, "live": live, "failed": failed, "errors": failures.Swap(0)}
}

func work() {
	workers := make([]worker, *count)
	ending := make(chan struct{})
	var running sync.WaitGroup
	for i := range workers {
		running.Go(func() {
			one, name := &workers[i], workerPrefix+rand.Text()
			list := join(name, one)
			one.Lock()
			one.list, one.name = list, name
			one.Unlock()
			<-ending
			leave(list)
		})
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		check(json.NewEncoder(os.Stdout).Encode(report(workers)))
	}
	close(ending)
	running.Wait()
}

// ping joins, pings at most `limit` workers, and leaves. It returns how many answered.
func ping(limit int) int {
	list := join(rand.Text(), nil)
	defer leave(list)
	var answers atomic.Int64
	var pings sync.WaitGroup
	for _, node := range list.Members() {
		if limit == 0 || !strings.HasPrefix(node.Name, workerPrefix) {
			continue
		}
		limit--
		pings.Go(func() {
			if _, err := list.Ping(node.Name, &net.UDPAddr{IP: node.Addr, Port: int(node.Port)}); err == nil {
				answers.Add(1)
			}
		})
	}
	pings.Wait()
	return int(answers.Load())
}

func main() {
	if len(os.Args) < 2 {
		log.Fatal("usage: memberlist_nodes seed|work|call|visit [OPTIONS]; bench/mesh runs this program")
	}
	check(flag.CommandLine.Parse(os.Args[2:]))
	switch os.Args[1] {
	case "seed":
		fmt.Println(join(fmt.Sprint("seed-", *port), nil).NumMembers())
		select {}
	case "work":
		work()
	case "call":
		fmt.Println(ping(-1))
	default:
		answers := 0
		for range *count {
			answers += ping(1)
		}
		fmt.Println(answers)
	}
}
