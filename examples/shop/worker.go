// The shop's worker packs and ships orders.
package main

import (
	"context"
	"log"
	"time"

	"aspen"
	aspenotel "aspen/otel"

	"go.opentelemetry.io/otel/exporters/stdout/stdouttrace"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
)

const packingTime = 20 * time.Millisecond // of each product

type Order struct {
	ID     string `json:"id"`
	Basket struct {
		Product string `json:"product"`
		Count   int    `json:"count"`
	} `json:"basket"`
	Total string `json:"total"`
}

type Receipt struct {
	Order   string    `json:"order"`
	Total   string    `json:"total"`
	Shipped time.Time `json:"shipped"`
}

var app = aspen.App{Defaults: "0.5"}

func ship(ctx context.Context, job *aspen.JobAttempt, order Order) (receipt Receipt, err error) {
	log.Printf("packing %s", job.ID)
	select {
	case <-time.After(time.Duration(order.Basket.Count) * packingTime):
	case <-ctx.Done(): // the grace period is over, and another worker gets the job
		return receipt, ctx.Err()
	}
	receipt = Receipt{order.ID, order.Total, time.Now().UTC().Truncate(time.Microsecond)}
	data, err := aspen.Encode(receipt)
	if err != nil {
		return receipt, err
	}
	// A job that is handed back runs again from its start. The id keeps that from sending a second mail.
	if _, err := app.OwnStore().Queue("mail", aspen.QueueOptions{}).Put(ctx, data, aspen.ItemDedupID(order.ID)); err != nil {
		return receipt, err
	}
	return receipt, app.Node().Publish(ctx, "shop/shipped", data)
}

func main() {
	exporter, err := stdouttrace.New()
	if err != nil {
		log.Fatal(err)
	}
	provider := sdktrace.NewTracerProvider(sdktrace.WithSyncer(exporter))
	app.Interceptors = []aspen.Interceptor{aspenotel.Interceptor(aspenotel.Options{TracerProvider: provider})}
	app.OnStop(provider.Shutdown)

	app.Job("ship", aspen.TypedJob(ship), aspen.JobWorkerOptions{Concurrency: 8})
	app.Main()
}
