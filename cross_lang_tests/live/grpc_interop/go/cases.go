package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"aspen"
	aspengrpc "aspen/grpc"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/grpclog"
	"google.golang.org/grpc/interop"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"
)

// A case reports its failure as a fatal log line, which this logger turns into a panic.
type panicking struct{ grpclog.LoggerV2 }

func (panicking) Fatal(args ...any)                 { panic(fmt.Sprint(args...)) }
func (panicking) Fatalln(args ...any)               { panic(fmt.Sprint(args...)) }
func (panicking) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func report(name string, run func(context.Context)) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	defer func() {
		if failure := recover(); failure != nil {
			fmt.Printf("%s failed: %.300s\n", name, strings.Join(strings.Fields(fmt.Sprint(failure)), " "))
		}
	}()
	run(ctx)
	fmt.Println(name, "ok")
}

func runCases(node *aspen.Node) error {
	grpclog.SetLoggerV2(panicking{grpclog.NewLoggerV2(io.Discard, io.Discard, io.Discard)})
	conn := aspengrpc.NewClient(node, aspengrpc.ClientOptions{})
	for _, one := range []struct {
		name string
		run  func(context.Context, pb.TestServiceClient, ...grpc.CallOption)
	}{
		{"empty_unary", interop.DoEmptyUnaryCall},
		{"large_unary", interop.DoLargeUnaryCall},
		{"client_streaming", interop.DoClientStreaming},
		{"server_streaming", interop.DoServerStreaming},
		{"ping_pong", interop.DoPingPong},
		{"empty_stream", interop.DoEmptyStream},
		{"timeout_on_sleeping_server", interop.DoTimeoutOnSleepingServer},
		{"cancel_after_begin", interop.DoCancelAfterBegin},
		{"cancel_after_first_response", interop.DoCancelAfterFirstResponse},
		{"status_code_and_message", interop.DoStatusCodeAndMessage},
		{"custom_metadata", interop.DoCustomMetadata},
		{"special_status_message", interop.DoSpecialStatusMessage},
	} {
		report(one.name, func(ctx context.Context) { one.run(ctx, pb.NewTestServiceClient(conn)) })
	}
	// interop.DoUnimplementedMethod takes only a *grpc.ClientConn.
	report("unimplemented_method", func(ctx context.Context) {
		for _, method := range []string{"UnimplementedCall", "Absent"} {
			err := conn.Invoke(ctx, "/grpc.testing.TestService/"+method, &pb.Empty{}, &pb.Empty{})
			if status.Code(err) != codes.Unimplemented {
				panic(fmt.Sprintf("%s gave %v", method, err))
			}
		}
	})
	// This one gets Unavailable, because a mesh cannot tell an absent service from one that is down.
	report("unimplemented_service", func(ctx context.Context) {
		interop.DoUnimplementedService(ctx, pb.NewUnimplementedServiceClient(conn))
	})
	return nil
}
