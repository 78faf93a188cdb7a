package main

import (
	"context"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
)

const (
	putKeys       = 10_000
	putValueBytes = 256
	putTimeout    = 3 * time.Second
)

// putStep puts a random key. A put that fails does not count, and the client continues.
func putStep(ctx context.Context, put func(ctx context.Context, key, value []byte) error) step {
	value := make([]byte, putValueBytes)
	must(rand.Read(value))
	return func(int) bool {
		limited, cancel := context.WithTimeout(ctx, putTimeout)
		defer cancel()
		err := put(limited, fmt.Appendf(nil, "%s/%08d", *name, mathrand.IntN(putKeys)), value)
		if err != nil {
			time.Sleep(time.Millisecond)
		}
		return err == nil
	}
}

func aspenPut(ctx context.Context) (step, func()) {
	node := connect(ctx)
	return putStep(ctx, func(ctx context.Context, key, value []byte) error {
		_, err := node.KV().Put(ctx, key, value)
		return err
	}), func() { check(node.Close(ctx)) }
}

func etcdPut(ctx context.Context) (step, func()) {
	client := must(etcd.New(etcd.Config{Endpoints: strings.Split(*target, ",")}))
	return putStep(ctx, func(ctx context.Context, key, value []byte) error {
		_, err := client.Put(ctx, string(key), string(value))
		return err
	}), func() { check(client.Close()) }
}

// printCounts prints the number of iterations in each period, until the process is killed.
func printCounts(run step, period time.Duration) {
	var count atomic.Int64
	for client := range *clients {
		go func() {
			for {
				if run(client) {
					count.Add(1)
				}
			}
		}()
	}
	// A Ticker would drop the periods that a busy machine misses.
	for next := time.Now().Add(period); ; next = next.Add(period) {
		time.Sleep(time.Until(next))
		fmt.Println(count.Swap(0))
	}
}
