//go:build ignore

// A timer closes a stream that the main goroutine is reading.
//
// 0.3: EOF true
// 0.4: EOF false
// warns: closed the stream
package main

import (
	"aspen"
	"context"
	"fmt"
	"io"
	"time"
)

func main() {
	ctx := context.Background()
	node := must(aspen.Open(ctx, "data"))
	defer node.Close(ctx)
	rows := aspen.Streaming(func(ctx context.Context, _ any, _ func(int) error) error {
		<-ctx.Done()
		return nil
	})
	must(node.Serve(ctx, "export", aspen.Methods{"rows": rows}))
	stream := must(node.CallStream(ctx, "export.rows", nil))
	time.AfterFunc(100*time.Millisecond, stream.Close)
	_, err := stream.Next(ctx)
	fmt.Println("EOF", err == io.EOF)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
