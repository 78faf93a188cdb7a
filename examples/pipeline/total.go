// The last stage: adds up the squares as they arrive.
package main

import (
	"aspen"
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
)

func total(ctx context.Context, node *aspen.Node) (int, error) {
	pipeline, err := node.Daemons().Group(ctx, "pipeline")
	if err != nil {
		return 0, err
	}
	stages, err := pipeline.Members(ctx)
	if err != nil {
		return 0, err
	}
	squares, err := node.EventLog(stages[1].Job).Follow(ctx, aspen.FromOffset(0))
	if err != nil {
		return 0, err
	}
	defer squares.Close()
	for sum := 0; ; {
		record, err := squares.Next(ctx) // fails when the supervisor cancels this job
		if err != nil || len(record.Data) == 0 {
			return sum, err
		}
		square, err := strconv.Atoi(string(record.Data))
		if err != nil {
			return 0, err
		}
		sum += square
	}
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	node, err := aspen.ConnectWith(ctx, "", aspen.ClientOptions{Defaults: "0.5"})
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close(context.Background())

	handler := func(ctx context.Context, job *aspen.JobAttempt) (any, error) {
		fmt.Println(job.ID, "started")
		return total(ctx, node)
	}
	if _, err := node.Jobs().Worker(ctx, "pipeline-total", aspen.JobWorkerOptions{}, handler); err != nil {
		log.Fatal(err)
	}
	<-ctx.Done()
}
