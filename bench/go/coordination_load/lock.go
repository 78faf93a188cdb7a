package main

import (
	"context"
	"os"
	"sync/atomic"

	"aspen"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

var lastHolder atomic.Int64

// handedOver is called under the lock. An acquire counts only if another client held the lock before.
func handedOver(client int) bool { return lastHolder.Swap(int64(client)) != int64(client) }

func connect(ctx context.Context) *aspen.Node {
	return must(aspen.Connect(ctx, string(must(os.ReadFile(*target)))))
}

func aspenLock(ctx context.Context) (step, func()) {
	var nodes []*aspen.Node
	for range *clients {
		nodes = append(nodes, connect(ctx))
	}
	run := func(client int) bool {
		held := must(nodes[client].Lock(ctx, *name, aspen.LockOptions{}))
		defer func() { check(held.Release(ctx)) }()
		return handedOver(client)
	}
	return run, func() {
		for _, node := range nodes {
			check(node.Close(ctx))
		}
	}
}

func etcdLock(ctx context.Context) (step, func()) {
	var sessions []*concurrency.Session
	for range *clients {
		connection := must(etcd.New(etcd.Config{Endpoints: []string{*target}}))
		sessions = append(sessions, must(concurrency.NewSession(connection)))
	}
	run := func(client int) bool {
		mutex := concurrency.NewMutex(sessions[client], *name)
		check(mutex.Lock(ctx))
		defer func() { check(mutex.Unlock(ctx)) }()
		return handedOver(client)
	}
	return run, func() {
		for _, session := range sessions {
			check(session.Close())
		}
	}
}
