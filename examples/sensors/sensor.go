// Sends its arguments as readings on a typed stream. usage: sensor ROOM CELSIUS...
package main

import (
	"aspen"
	"context"
	"log"
	"os"
	"strconv"
)

type Reading struct {
	Room    string  `json:"room"`
	Celsius float64 `json:"celsius"`
}

func main() {
	if len(os.Args) < 3 {
		log.Fatal("usage: sensor ROOM CELSIUS...")
	}
	var readings []Reading
	for _, text := range os.Args[2:] {
		celsius, err := strconv.ParseFloat(text, 64)
		check(err)
		readings = append(readings, Reading{os.Args[1], celsius})
	}

	ctx := context.Background()
	node, err := aspen.ConnectWith(ctx, "", aspen.ClientOptions{Defaults: "0.5"})
	check(err)
	producer, err := aspen.Produce[Reading](ctx, node, "readings")
	check(err)
	check(producer.WaitForConsumers(ctx, 1)) // a value that nobody consumes is discarded
	check(producer.SendMany(ctx, readings))
	check(node.Close(ctx)) // flushes
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
