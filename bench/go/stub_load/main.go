// Command stub_load calls Get of examples/grpc/stock.proto through the same stubs over aspen, or over gRPC with TLS.
//
// usage: stub_load serve|run aspen|grpc [options]
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"aspen"
	aspengrpc "aspen/grpc"
	"stock"
	pb "stock/stockpb"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

var (
	address     = flag.String("address", "", "HOST:PORT of the gRPC server")
	certificate = flag.String("cert", "", "the gRPC server's certificate, for localhost")
	key         = flag.String("key", "", "its key")
	seconds     = flag.Float64("seconds", 2, "to measure, after a fifth as long of warm-up")
	concurrency = flag.Int("concurrency", 1, "concurrent loops")

	ctx = context.Background()
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func serveAspen() {
	node := must(aspen.Connect(ctx, ""))
	defer node.Close(ctx)
	server := aspengrpc.NewServer(node, aspengrpc.ServerOptions{})
	pb.RegisterStockServer(server, stock.NewHandlers())
	check(server.Start(ctx))
	waitForEndOfInput()
}

func serveGRPC() {
	server := grpc.NewServer(grpc.Creds(must(credentials.NewServerTLSFromFile(*certificate, *key))))
	pb.RegisterStockServer(server, stock.NewHandlers())
	listener := must(net.Listen("tcp", *address))
	go func() { check(server.Serve(listener)) }()
	waitForEndOfInput()
}

func waitForEndOfInput() {
	fmt.Println(`{"ready": true}`)
	must(io.Copy(io.Discard, os.Stdin))
}

func runAspen() {
	node := must(aspen.Connect(ctx, ""))
	defer node.Close(ctx)
	measure(aspengrpc.NewClient(node, aspengrpc.ClientOptions{}))
}

func runGRPC() {
	trust := must(credentials.NewClientTLSFromFile(*certificate, "localhost"))
	conn := must(grpc.NewClient("passthrough:///"+*address, grpc.WithTransportCredentials(trust), grpc.WithNoProxy()))
	defer conn.Close()
	measure(conn)
}

func measure(conn grpc.ClientConnInterface) {
	client, length := pb.NewStockClient(conn), time.Duration(*seconds*float64(time.Second))
	must(client.Get(ctx, &pb.Item{Name: "tea"}, grpc.WaitForReady(true)))
	callFor(client, length/5)
	check(json.NewEncoder(os.Stdout).Encode(map[string]float64{"calls_per_second": callFor(client, length)}))
}

// callFor returns the calls per second.
func callFor(client pb.StockClient, length time.Duration) float64 {
	var calls atomic.Int64
	var loops sync.WaitGroup
	start := time.Now()
	for range *concurrency {
		loops.Go(func() {
			for time.Since(start) < length {
				if level := must(client.Get(ctx, &pb.Item{Name: "tea"})); level.Count != 3 {
					log.Fatalf("the reply is %v", level)
				}
				calls.Add(1)
			}
		})
	}
	loops.Wait()
	return float64(calls.Load()) / time.Since(start).Seconds()
}

func main() {
	works := map[string]func(){"serve aspen": serveAspen, "serve grpc": serveGRPC, "run aspen": runAspen, "run grpc": runGRPC}
	if len(os.Args) < 3 || works[os.Args[1]+" "+os.Args[2]] == nil {
		log.Fatal("usage: stub_load serve|run aspen|grpc [options]")
	}
	check(flag.CommandLine.Parse(os.Args[3:]))
	works[os.Args[1]+" "+os.Args[2]]()
}
