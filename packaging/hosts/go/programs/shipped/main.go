// With "sql" this program uses a layer on its own member. Otherwise it publishes, and ends as its argument says.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"aspen"
)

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
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if os.Args[1] == "sql" {
		node := must(aspen.Found(ctx, aspen.MemberOptions{Dir: "/data/node", Listen: "127.0.0.1:0"}))
		defer node.Close(ctx)
		fmt.Println(must(must(node.SQL(ctx, "select 6 * 7")).Next(ctx)))
		return
	}
	node := must(aspen.Connect(ctx, ""))
	must(node.KV().Put(ctx, []byte("ending"), []byte(os.Args[1])))
	for range 3000 {
		check(node.Publish(ctx, "last", []byte("word")))
	}
	switch os.Args[1] {
	case "flush":
		check(node.Flush(ctx))
	case "close":
		check(node.Close(ctx))
	case "close-after-signal":
		defer node.Close(ctx)
		check(syscall.Kill(os.Getpid(), syscall.SIGTERM))
		<-ctx.Done()
	}
}
