// Publishes each line of standard input on text/lines, then an empty message on text/end.
package main

import (
	"bufio"
	"context"
	"log"
	"os"

	"aspen"
)

func publish(ctx context.Context) error {
	node, err := aspen.ConnectWith(ctx, os.Getenv("ASPEN_TICKET"), aspen.ClientOptions{Defaults: "0.5"})
	if err != nil {
		return err
	}
	defer node.Close(ctx)

	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 4<<20)
	for lines.Scan() {
		if err := node.Publish(ctx, "text/lines", lines.Bytes()); err != nil {
			return err
		}
	}
	if err := lines.Err(); err != nil {
		return err
	}
	if err := node.Publish(ctx, "text/end", nil); err != nil {
		return err
	}
	return node.Flush(ctx)
}

func main() {
	if err := publish(context.Background()); err != nil {
		log.Fatal(err)
	}
}
