//go:build ignore

// A call leaves two references to one map.
// 0.3: stored true
// 0.4: stored false
// none: stored true
package main

import (
	"context"
	"fmt"
	"log"

	"aspen"
)

type Cart struct {
	Lines, Latest map[string]int
}

func (c *Cart) Add(context.Context) error {
	c.Lines = map[string]int{"tea": 1}
	c.Latest = c.Lines
	return nil
}

func main() {
	ctx := context.Background()
	node, err := aspen.Open(ctx, "data")
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close(ctx)
	if _, err = node.Actors().Register(ctx, "cart", func() any { return &Cart{} }); err != nil {
		log.Fatal(err)
	}
	_, err = node.Actors().Call(ctx, "cart", "ada", "Add")
	fmt.Println("stored", err == nil)
}
