// Runs grpc-go's interop server or its cases over aspen, or prints the schema of their service.
//
// usage: interop serve|run|schema
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"

	"aspen"
	aspengrpc "aspen/grpc"

	"google.golang.org/grpc/interop"
	pb "google.golang.org/grpc/interop/grpc_testing"
)

func serve(node *aspen.Node) error {
	server := aspengrpc.NewServer(node, aspengrpc.ServerOptions{})
	pb.RegisterTestServiceServer(server, interop.NewTestServer())
	if err := server.Start(context.Background()); err != nil {
		return err
	}
	defer server.Stop()
	fmt.Println("ready")
	_, err := io.Copy(io.Discard, os.Stdin)
	return err
}

func withNode(work func(*aspen.Node) error) error {
	node, err := aspen.Connect(context.Background(), "")
	if err != nil {
		return err
	}
	defer node.Close(context.Background())
	return work(node)
}

func main() {
	commands := map[string]func() error{
		"serve":  func() error { return withNode(serve) },
		"run":    func() error { return withNode(runCases) },
		"schema": printSchema,
	}
	if len(os.Args) != 2 || commands[os.Args[1]] == nil {
		log.Fatal("usage: interop serve|run|schema")
	}
	if err := commands[os.Args[1]](); err != nil {
		log.Fatal(err)
	}
}
