//go:build grpc

package main

import (
	"context"
	"flag"
	"net"
	"runtime"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/mem"
)

// A fixed window turns off the estimation of bandwidth and its pings.
const windowBytes = 8 << 20

var (
	certificate = flag.String("certificate", "", "a PEM file; without it there is no TLS")
	key         = flag.String("key", "", "the certificate's key")
	works       = map[string]func(){"serve": serve, "call": call}
)

// rawCodec passes bytes through, without protobuf.
type rawCodec struct{}

func (rawCodec) Name() string { return "raw" }

func (rawCodec) Marshal(value any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(*value.(*[]byte))}, nil
}

func (rawCodec) Unmarshal(data mem.BufferSlice, value any) error {
	*value.(*[]byte) = data.Materialize()
	return nil
}

func echo(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
	var request []byte
	return &request, decode(&request)
}

func serve() {
	security := insecure.NewCredentials()
	if *certificate != "" {
		security = must(credentials.NewServerTLSFromFile(*certificate, *key))
	}
	server := grpc.NewServer(grpc.Creds(security), grpc.ForceServerCodecV2(rawCodec{}),
		grpc.NumStreamWorkers(uint32(max(*inFlight, runtime.NumCPU()))),
		grpc.StaticStreamWindowSize(windowBytes), grpc.StaticConnWindowSize(windowBytes))
	server.RegisterService(&grpc.ServiceDesc{ServiceName: "bench", Methods: []grpc.MethodDesc{{MethodName: "echo", Handler: echo}}}, nil)
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	go func() { check(server.Serve(listener)) }()
	report(map[string]any{"target": listener.Addr().String()})
}

func call() {
	security := insecure.NewCredentials()
	if *certificate != "" {
		security = must(credentials.NewClientTLSFromFile(*certificate, "localhost"))
	}
	connection := must(grpc.NewClient("passthrough:///"+*target, grpc.WithTransportCredentials(security), grpc.WithNoProxy(),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(rawCodec{}), grpc.StaticMethod()),
		grpc.WithStaticStreamWindowSize(windowBytes), grpc.WithStaticConnWindowSize(windowBytes)))
	measure(func() (reply []byte) {
		check(connection.Invoke(context.Background(), "/bench/echo", &body, &reply))
		return reply
	})
}
