// Command job_worker does what job_worker.py does.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"syscall"
	"time"

	"aspen"
)

func square(_ context.Context, job *aspen.JobAttempt) (any, error) {
	var number int
	err := job.Payload.Decode(&number)
	fmt.Println(number)
	time.Sleep(10 * time.Millisecond)
	return []any{number * number, job.Attempt, "go"}, err
}

func fragile(_ context.Context, flow *aspen.Workflow) (any, error) {
	steps, total := 0, 0
	err := flow.Payload.Decode(&steps)
	for step := 0; step < steps && err == nil; step++ {
		ran, value := false, 0
		value, err = aspen.Step(flow, "add", func() (int, error) {
			fmt.Println("step", step)
			ran = true
			return step, nil
		}, nil)
		if total += value; ran {
			err = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		}
	}
	return total, err
}

func check[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	ctx := context.Background()
	jobs := check(aspen.Connect(ctx, "")).Jobs()
	check(jobs.Workflow(ctx, "fragile", aspen.JobWorkerOptions{Lease: time.Second}, fragile))
	<-check(jobs.Worker(ctx, "square", aspen.JobWorkerOptions{Concurrency: 4, Lease: time.Second}, square)).Done()
}
