package main

import (
	"aspen"
	"context"
	"log"
	"sync"
	"time"
)

const (
	prefix     = "data/" // of the cached keys in the store
	entriesMax = 10_000
	silenceMax = 2 * time.Second // without news from the watch for this long, reads go to the store
	retryDelay = 500 * time.Millisecond
)

// Item is a value and the revision that wrote it.
type Item struct {
	Value    string `json:"value"`
	Revision uint64 `json:"revision"`
	Found    bool   `json:"found"`
	Hit      bool   `json:"hit"`
}

// A slot enters the map before its item is loaded. If the key changes during the load, the watch removes the slot,
// so the outdated item lands where no reader finds it.
type slot struct{ item *Item }

// Cache reads through to the store. A watch drops the keys that change.
type Cache struct {
	kv *aspen.KV

	mu       sync.Mutex
	slots    map[string]*slot
	revision uint64    // all changes up to this one are applied
	heard    time.Time // when the watch last reported
}

func NewCache(kv *aspen.KV) *Cache {
	return &Cache{kv: kv, slots: map[string]*slot{}}
}

// Put writes to the store, and returns the revision of the write.
func (c *Cache) Put(ctx context.Context, key, value string) (uint64, error) {
	return c.kv.Put(ctx, []byte(prefix+key), []byte(value))
}

// Get returns an item that reflects every write up to the revision after.
func (c *Cache) Get(ctx context.Context, key string, after uint64) (Item, error) {
	place, cached := c.lookUp(key, after)
	if cached != nil {
		item := *cached
		item.Hit = true
		return item, nil
	}
	entry, err := c.kv.Get(ctx, []byte(prefix+key))
	if err != nil {
		return Item{}, err
	}
	var item Item
	if entry != nil {
		item = Item{Value: string(entry.Value), Revision: entry.ModRevision, Found: true}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	place.item = &item
	return item, nil
}

// lookUp returns the key's slot, and its item if that is recent enough.
func (c *Cache) lookUp(key string, after uint64) (*slot, *Item) {
	c.mu.Lock()
	defer c.mu.Unlock()
	place := c.slots[key]
	if place == nil {
		if len(c.slots) >= entriesMax {
			for victim := range c.slots { // an arbitrary one
				delete(c.slots, victim)
				break
			}
		}
		place = &slot{}
		c.slots[key] = place
	}
	if c.revision < after || time.Since(c.heard) > silenceMax {
		return place, nil
	}
	return place, place.item
}

// Purge drops all items. Reads go to the store until the watch next reports.
func (c *Cache) Purge() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.slots, c.heard = map[string]*slot{}, time.Time{}
}

// Follow applies the store's changes until ctx ends. It starts afresh when the watch fails, as it does after a restore.
func (c *Cache) Follow(ctx context.Context) {
	for {
		err := c.watch(ctx)
		c.Purge()
		select {
		case <-ctx.Done():
			return
		case <-time.After(retryDelay):
			log.Print("watching again after: ", err)
		}
	}
}

func (c *Cache) watch(ctx context.Context) error {
	watch, err := c.kv.Watch(ctx, aspen.WatchOptions{Prefix: []byte(prefix), Progress: silenceMax / 4})
	if err != nil {
		return err
	}
	defer watch.Close()
	c.Purge() // what was loaded before the watch began may be stale
	for {
		batch, err := watch.Next(ctx)
		if err != nil {
			return err
		}
		c.mu.Lock()
		for _, event := range batch.Events {
			delete(c.slots, string(event.Key[len(prefix):]))
		}
		c.revision, c.heard = batch.Revision, time.Now()
		c.mu.Unlock()
	}
}
