//go:build ignore

// A call changes an unexported field.
// 0.3: stored false
// 0.4: stored false
// none: stored true
// warns: ASPEN_DEFAULTS=0.3
package main

import (
	"context"
	"fmt"
	"log"

	"aspen"
)

type Cart struct {
	count int
}

func (c *Cart) Add(context.Context) error {
	c.count++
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
