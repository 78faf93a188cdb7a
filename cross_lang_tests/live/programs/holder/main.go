// Holder works as holder.py does.
package main

import (
	"aspen"
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	ctx, name := context.Background(), os.Args[1]
	node := must(aspen.Connect(ctx, ""))
	defer node.Close(ctx)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		held := must(node.Lock(ctx, name, aspen.LockOptions{TTL: 2 * time.Second}))
		count := 0
		if entry := must(node.KV().Get(ctx, []byte(name))); entry != nil {
			count = must(strconv.Atoi(string(entry.Value)))
		}
		fmt.Println(held.Token)
		lines.Scan()
		_, err := node.KV().Fenced(held.Fence).Put(ctx, []byte(name), []byte(strconv.Itoa(count+1)))
		if errors.Is(err, aspen.ErrFenced) {
			<-held.Lost()
			fmt.Println("fenced")
		} else {
			fmt.Println(must("written", err))
		}
		held.Close()
	}
}
