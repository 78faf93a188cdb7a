//go:build ignore

// A function founds a member and drops it. After a collection it is called again.
//
// 0.3: in use false
// 0.4: in use true
package main

import (
	"aspen"
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"
)

func found() (*aspen.Node, error) {
	return aspen.Found(context.Background(), aspen.MemberOptions{Dir: "data", Listen: "127.0.0.1:0"})
}

func main() {
	must(found())
	inUse := true
	for i := 0; i < 20 && inUse; i++ {
		runtime.GC()
		time.Sleep(100 * time.Millisecond)
		_, err := found()
		inUse = errors.Is(err, aspen.ErrInUse)
	}
	fmt.Println("in use", inUse)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
