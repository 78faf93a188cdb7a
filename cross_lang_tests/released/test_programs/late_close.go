//go:build ignore

// A node is closed with a context that is done already.
//
// 0.3: cancelled true
// 0.4: cancelled false
package main

import (
	"aspen"
	"context"
	"errors"
	"fmt"
)

func main() {
	ctx, cancel := context.WithCancel(context.Background())
	node := must(aspen.Open(ctx, "data"))
	cancel()
	fmt.Println("cancelled", errors.Is(node.Close(ctx), aspen.ErrCancelled))
	_ = node.Close(context.Background())
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
