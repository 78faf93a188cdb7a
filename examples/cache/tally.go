package main

import (
	"aspen"
	"context"
	"encoding/json"
	"log"
	"sync"
	"time"
)

// Tally coalesces one server's reads into one event a second, because each event of a daemon costs a write.
type Tally struct {
	mu    sync.Mutex
	reads map[string]int
}

func NewTally() *Tally { return &Tally{reads: map[string]int{}} }

// Add counts a read. A batch has at most entriesMax keys.
func (t *Tally) Add(key string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.reads[key] > 0 || len(t.reads) < entriesMax {
		t.reads[key]++
	}
}

// Report sends the counts to the daemon until ctx ends. A failed send may have been applied, so it is not repeated:
// a total can be too low, but never too high.
func (t *Tally) Report(ctx context.Context, daemons *aspen.Daemons) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			if err := t.send(ctx, daemons); err != nil {
				log.Print("statistics dropped: ", err)
			}
		}
	}
}

func (t *Tally) send(ctx context.Context, daemons *aspen.Daemons) error {
	t.mu.Lock()
	batch := t.reads
	t.reads = map[string]int{}
	t.mu.Unlock()
	if len(batch) == 0 {
		return nil
	}
	data, err := json.Marshal(batch)
	if err != nil {
		return err
	}
	hot, err := daemons.Get(ctx, hotName)
	if err != nil {
		return err
	}
	return hot.Send(ctx, data)
}
