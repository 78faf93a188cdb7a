// Calls each method of the stock over aspen, or with --grpc HOST:PORT over plain gRPC.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"strings"

	"aspen"
	aspengrpc "aspen/grpc"
	pb "stock/stockpb"

	"google.golang.org/genproto/googleapis/rpc/code"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
)

func main() {
	address := flag.String("grpc", "", "call a plain gRPC server at this address")
	flag.Parse()
	ctx := context.Background()
	if *address != "" {
		conn := must(grpc.NewClient(*address, grpc.WithTransportCredentials(insecure.NewCredentials())))
		defer conn.Close()
		shop(ctx, pb.NewStockClient(conn))
	} else {
		node := must(aspen.ConnectWith(ctx, "", aspen.ClientOptions{Defaults: "0.5"})) // the ticket is in ASPEN_TICKET
		defer node.Close(ctx)
		shop(ctx, pb.NewStockClient(aspengrpc.NewClient(node, aspengrpc.ClientOptions{Target: "shop.Stock"})))
	}
}

func shop(ctx context.Context, stock pb.StockClient) {
	tea := must(stock.Get(ctx, &pb.Item{Name: "tea"}))
	fmt.Printf("%s: %d\n", tea.Name, tea.Count)

	var names []string
	for _, level := range readAll(must(stock.List(ctx, &pb.Item{Name: "tea"}))) {
		names = append(names, level.Name)
	}
	fmt.Println(strings.Join(names, " "))

	deliveries := must(stock.Deliver(ctx))
	check(deliveries.Send(&pb.Level{Name: "spoon", Count: 2}))
	check(deliveries.Send(&pb.Level{Name: "spoon", Count: 5}))
	fmt.Println("delivered", must(deliveries.CloseAndRecv()).Count)

	checks := must(stock.Check(ctx))
	check(checks.Send(&pb.Item{Name: "cup"}))
	check(checks.CloseSend())
	for _, level := range readAll(checks) {
		fmt.Printf("%s: %d\n", level.Name, level.Count)
	}

	_, err := stock.Get(ctx, &pb.Item{Name: "milk"})
	fmt.Printf("%s: %s\n", code.Code(status.Code(err)), status.Convert(err).Message())
}

func readAll(stream pb.Stock_ListClient) (levels []*pb.Level) {
	for {
		level, err := stream.Recv()
		if err == io.EOF {
			return levels
		}
		check(err)
		levels = append(levels, level)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
