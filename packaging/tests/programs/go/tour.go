// Tour uses the store, a channel, a call and a daemon.
package main

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"aspen"
)

type shouter struct{}

func (shouter) Process(_ context.Context, event aspen.DaemonEvent) ([]byte, error) {
	return bytes.ToUpper(event.Data), nil
}
func (shouter) Snapshot() ([]byte, error) { return nil, nil }
func (shouter) Restore([]byte) error      { return nil }

func lower(_ context.Context, text string) (string, error) { return strings.ToLower(text), nil }

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func main() {
	ctx := context.Background()
	node := must(aspen.Open(ctx, "data"))
	defer node.Close(ctx)

	must(node.KV().Put(ctx, []byte("key"), []byte("store")))
	fmt.Printf("%s\n", must(node.KV().Get(ctx, []byte("key"))).Value)

	subscription := must(node.Subscribe(ctx, "news"))
	check(node.Publish(ctx, "news", []byte("channel")))
	fmt.Printf("%s\n", must(subscription.Next(ctx)).Data)

	defer must(node.Serve(ctx, "text", aspen.Methods{"lower": aspen.Unary(lower)})).Close()
	var reply string
	check(node.Call(ctx, "text.lower", "CALL", &reply))
	fmt.Println(reply)

	defer must(node.Daemons().Register(ctx, "shouter", func() aspen.Daemon { return shouter{} })).Close()
	daemon := must(node.Daemons().Spawn(ctx, "shouter", "one"))
	fmt.Printf("%s\n", must(daemon.Call(ctx, []byte("daemon"))))
}
