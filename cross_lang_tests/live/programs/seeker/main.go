// Seeker works as seeker.py does.
package main

import (
	"aspen"
	"context"
	"fmt"
	"os"
	"time"
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 90*time.Second)
	defer cancel()
	network := aspen.NetworkOptions{MDNS: len(os.Args) == 1, DHTBootstrap: os.Args[1:]}
	node, err := aspen.ConnectWith(ctx, "", aspen.ClientOptions{Network: network})
	if err != nil {
		panic(err)
	}
	defer node.Close(ctx)
	entry, err := node.KV().Get(ctx, []byte("k"))
	if err != nil {
		panic(err)
	}
	fmt.Println(string(entry.Value))
}
