// Command queue_tally does what queue_tally.py does.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"aspen"
)

func main() {
	node, err := aspen.Connect(context.Background(), "")
	if err != nil {
		log.Fatal(err)
	}
	handle := func(ctx context.Context, item *aspen.QueueItem) error {
		fmt.Println(item.ID)
		time.Sleep(30 * time.Millisecond)
		key := []byte("tally/" + item.Key)
		return node.KV().Transact(ctx, func(txn *aspen.Txn) error {
			entry, err := txn.Get(ctx, key)
			if err != nil {
				return err
			}
			if entry == nil {
				entry = &aspen.Entry{}
			}
			if err := txn.Put(key, append(entry.Value, item.Data...)); err != nil {
				return err
			}
			return txn.Ack(item)
		})
	}
	worker, err := node.Queue("tally", aspen.QueueOptions{Visibility: time.Second}).Work(context.Background(), 3, handle)
	if err != nil {
		log.Fatal(err)
	}
	<-worker.Done()
}
