// Command cache is one server of a read-through cache in front of the store. Run as many as you like.
package main

import (
	"aspen"
	"context"
	"log"
)

type GetRequest struct {
	Key   string `json:"key"`
	After uint64 `json:"after,omitempty"` // the revision of the caller's last write
}

type PutRequest struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

func main() {
	var cache *Cache
	tally := NewTally()
	background, stop := context.WithCancel(context.Background())

	app := aspen.App{Defaults: "0.5"}
	app.OnStart(func(context.Context) error {
		cache = NewCache(app.OwnStore().KV())
		go cache.Follow(background)
		go tally.Report(background, app.OwnStore().Daemons())
		return nil
	})
	app.OnStop(func(context.Context) error {
		stop()
		return nil
	})
	app.Method("cache.get", aspen.Unary(func(ctx context.Context, request GetRequest) (Item, error) {
		tally.Add(request.Key)
		return cache.Get(ctx, request.Key, request.After)
	}))
	app.Method("cache.put", aspen.Unary(func(ctx context.Context, request PutRequest) (uint64, error) {
		return cache.Put(ctx, request.Key, request.Value)
	}))
	app.Subscriber("cache/purge", aspen.OnMessage(func(context.Context, aspen.Message) error {
		cache.Purge()
		log.Print("purged")
		return nil
	}))
	app.Daemon("hot", NewHot, aspen.DaemonOptions{Version: hotVersion})
	app.Main()
}
