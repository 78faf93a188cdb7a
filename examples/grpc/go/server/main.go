// Serves the stock over aspen, or with --grpc HOST:PORT over plain gRPC, until SIGTERM.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"net"
	"os"
	"os/signal"
	"syscall"

	"aspen"
	aspengrpc "aspen/grpc"
	"stock"
	pb "stock/stockpb"

	"google.golang.org/grpc"
)

func serveGRPC(stop context.Context, address string) {
	server := grpc.NewServer()
	pb.RegisterStockServer(server, stock.NewHandlers())
	listener, err := net.Listen("tcp", address)
	check(err)
	fmt.Println("ready")
	context.AfterFunc(stop, server.GracefulStop)
	check(server.Serve(listener))
}

func serveAspen(stop context.Context) {
	node, err := aspen.ConnectWith(stop, "", aspen.ClientOptions{Defaults: "0.5"}) // the ticket is in ASPEN_TICKET
	check(err)
	defer node.Close(context.Background())
	server := aspengrpc.NewServer(node, aspengrpc.ServerOptions{})
	pb.RegisterStockServer(server, stock.NewHandlers())
	check(server.Start(stop))
	fmt.Println("ready")
	context.AfterFunc(stop, server.GracefulStop)
	check(server.Serve())
}

func main() {
	address := flag.String("grpc", "", "serve plain gRPC at this address")
	flag.Parse()
	stop, release := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer release()
	if *address != "" {
		serveGRPC(stop, *address)
	} else {
		serveAspen(stop)
	}
}

func check(err error) {
	if err != nil && err != grpc.ErrServerStopped { // the signal can come before Serve
		log.Fatal(err)
	}
}
