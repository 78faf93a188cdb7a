//go:build ignore

// A protobuf message with a oneof goes to a handler that takes any JSON.
//
// 0.3: map[Method:map[card:visa]]
// 0.4: refused
// warns: protobuf
package main

import (
	"aspen"
	"context"
	"fmt"
)

// As protoc-gen-go writes them.
type Payment struct {
	Method any `protobuf_oneof:"method"`
}

type Payment_Card struct {
	Card string `protobuf:"bytes,1,opt,name=card,proto3,oneof" json:"card"`
}

func (*Payment) ProtoMessage() {}

func main() {
	ctx := context.Background()
	node := must(aspen.Open(ctx, "data"))
	defer node.Close(ctx)
	show := aspen.Unary(func(_ context.Context, request any) (string, error) { return fmt.Sprint(request), nil })
	must(node.Serve(ctx, "audit", aspen.Methods{"show": show}))
	var reply string
	if node.Call(ctx, "audit.show", &Payment{&Payment_Card{"visa"}}, &reply) != nil {
		reply = "refused"
	}
	fmt.Println(reply)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
