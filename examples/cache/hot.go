package main

import (
	"aspen"
	"context"
	"encoding/json"
	"sort"
)

const (
	hotName    = "cache-hot"
	hotVersion = 1   // raise it with every change to what Process does
	hotReads   = 100 // a key is announced each time it has had this many more reads
	hotKeysMax = 100_000
)

// Hot is the daemon that totals the reads of all servers.
type Hot struct{ reads map[string]int }

func NewHot() aspen.Daemon { return &Hot{reads: map[string]int{}} }

// Process adds a batch of counts, and announces the keys that are hot.
func (h *Hot) Process(_ context.Context, event aspen.DaemonEvent) ([]byte, error) {
	var batch map[string]int
	if err := json.Unmarshal(event.Data, &batch); err != nil {
		return nil, err
	}
	var hot []string
	for key, count := range batch {
		if (h.reads[key]+count)/hotReads > h.reads[key]/hotReads {
			hot = append(hot, key)
		}
		h.reads[key] += count
	}
	for len(h.reads) > hotKeysMax {
		h.halve()
	}
	if len(hot) == 0 {
		return nil, nil
	}
	sort.Strings(hot) // a replay must give the same output, and a map's order is random
	data, err := json.Marshal(hot)
	if err != nil {
		return nil, err
	}
	return nil, event.Publish("cache/hot", data)
}

// halve ages all counts, which drops the keys that are rarely read.
func (h *Hot) halve() {
	for key, count := range h.reads {
		if count < 2 {
			delete(h.reads, key)
		} else {
			h.reads[key] = count / 2
		}
	}
}

func (h *Hot) Snapshot() ([]byte, error)  { return json.Marshal(h.reads) }
func (h *Hot) Restore(state []byte) error { return json.Unmarshal(state, &h.reads) }
