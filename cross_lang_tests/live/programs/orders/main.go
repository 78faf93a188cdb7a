// As orders.py.
package main

import (
	"aspen"
	"context"
	"errors"
	"fmt"
)

type item struct {
	Count int     `json:"count"`
	Price float64 `json:"price"`
}

type order struct {
	Name  string `json:"name"`
	Items []item `json:"items"`
	Code  []byte `json:"code,omitempty"`
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	ctx := context.Background()
	node := must(aspen.Connect(ctx, ""))
	producer := must(aspen.Produce[order](ctx, node, "orders", aspen.ProduceOptions{CBOR: true}))
	defer producer.Close()
	must(0, producer.SetSnapshot(ctx, order{"go ✓", []item{{2, 0.1}}, []byte{0, 255}}))
	consumer := must(aspen.Consume[order](ctx, node, "orders"))
	must(0, producer.WaitForConsumers(ctx, 3))
	for {
		message := must(consumer.Next(ctx))
		var fault *aspen.FieldError
		if value, err := message.Value(); errors.As(err, &fault) {
			fmt.Println(fault)
		} else {
			fmt.Printf("%s %s %d %x\n", message.Kind, value.Name, len(value.Items), value.Code)
		}
	}
}
