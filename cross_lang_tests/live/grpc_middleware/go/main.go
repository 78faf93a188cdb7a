// Prints what callers, handlers and middleware see, as JSON. The argument is grpc or aspen.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"aspen"
	aspengrpc "aspen/grpc"

	measured "github.com/grpc-ecosystem/go-grpc-middleware/providers/prometheus"
	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors/auth"
	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors/realip"
	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors/retry"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/authz"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/reflection"
	reflectionpb "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"
)

const name = "grpc.testing.TestService"

var (
	mu   sync.Mutex
	seen = map[string]string{}
)

func note(key string, values ...any) {
	mu.Lock()
	defer mu.Unlock()
	seen[key] += fmt.Sprintln(values...)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

type service struct{ pb.UnimplementedTestServiceServer }

// end ends a call as the last word of its request says.
func end(ctx context.Context, request *pb.Payload) error {
	label := string(request.GetBody())
	note(label+": the handler", "ran")
	_ = grpc.SetTrailer(ctx, metadata.Pairs("last", "word"))
	switch label[strings.LastIndexByte(label, ' ')+1:] {
	case "describe":
		address, _ := realip.FromContext(ctx)
		md, _ := metadata.FromIncomingContext(ctx)
		note("the peer", address)
		note("a handler's metadata", slices.Sorted(maps.Keys(md)))
	case "status":
		return status.Error(codes.NotFound, "gone")
	case "retried":
		return status.Error(codes.Unavailable, "busy")
	case "error":
		return io.ErrUnexpectedEOF
	case "slow":
		time.Sleep(500 * time.Millisecond)
	case "deadline", "cancel":
		<-ctx.Done()
		time.Sleep(100 * time.Millisecond)
		return status.Error(codes.Aborted, "too late")
	}
	return nil
}

func (service) UnaryCall(ctx context.Context, request *pb.SimpleRequest) (*pb.SimpleResponse, error) {
	return &pb.SimpleResponse{}, end(ctx, request.Payload)
}

func (service) StreamingOutputCall(request *pb.StreamingOutputCallRequest, stream pb.TestService_StreamingOutputCallServer) error {
	return end(stream.Context(), request.Payload)
}

func (service) FullDuplexCall(stream pb.TestService_FullDuplexCallServer) error {
	return end(stream.Context(), must(stream.Recv()).Payload)
}

// call returns the code, the trailer, and the step that has failed.
func call(ctx context.Context, conn grpc.ClientConnInterface, shape, ending string, options ...grpc.CallOption) []any {
	client, payload := pb.NewTestServiceClient(conn), &pb.Payload{Body: []byte(shape + " " + ending)}
	var trailer metadata.MD
	options = append(options, grpc.Trailer(&trailer))
	var stream grpc.ClientStream
	var err error
	switch request := (&pb.StreamingOutputCallRequest{Payload: payload}); shape {
	case "unary":
		_, err = client.UnaryCall(ctx, &pb.SimpleRequest{Payload: payload}, options...)
	case "stream":
		stream, err = client.StreamingOutputCall(ctx, request, options...)
	default:
		if stream, err = client.FullDuplexCall(ctx, options...); err == nil {
			_ = stream.SendMsg(request) // RecvMsg has the status
		}
	}
	step := "start"
	if err == nil && stream != nil {
		if step, err = "receive", stream.RecvMsg(&pb.Empty{}); err == io.EOF {
			err = nil
		}
	}
	return []any{status.Code(err), trailer["last"], step}
}

type server interface {
	reflection.GRPCServer
	GracefulStop()
}

// create returns a server, a client, and what starts that server.
func create(unary []grpc.UnaryServerInterceptor, streams []grpc.StreamServerInterceptor) (server, grpc.ClientConnInterface, func()) {
	ctx, retryUnary, retryStream := context.Background(), retry.UnaryClientInterceptor(), retry.StreamClientInterceptor()
	if os.Args[1] == "aspen" {
		made := aspengrpc.NewServer(must(aspen.Connect(ctx, "")), aspengrpc.ServerOptions{UnaryInterceptors: unary, StreamInterceptors: streams})
		return made, aspengrpc.NewClient(must(aspen.Connect(ctx, "")), aspengrpc.ClientOptions{
			Target: name, UnaryInterceptors: []grpc.UnaryClientInterceptor{retryUnary}, StreamInterceptors: []grpc.StreamClientInterceptor{retryStream},
		}), func() { must(0, made.Start(ctx)) }
	}
	made := grpc.NewServer(grpc.ChainUnaryInterceptor(unary...), grpc.ChainStreamInterceptor(streams...))
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	config := `{"loadBalancingConfig": [{"round_robin": {}}], "healthCheckConfig": {"serviceName": ""}}`
	return made, must(grpc.NewClient("passthrough:///"+listener.Addr().String(), grpc.WithNoProxy(), grpc.WithDefaultServiceConfig(config),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithUnaryInterceptor(retryUnary), grpc.WithStreamInterceptor(retryStream),
	)), func() { go func() { _ = made.Serve(listener) }() }
}

func authorize(ctx context.Context) (context.Context, error) {
	if method, _ := grpc.Method(ctx); !strings.Contains(method, name) {
		return ctx, nil
	}
	_, err := auth.AuthFromMD(ctx, "bearer")
	return ctx, err
}

func observeEndings(ctx context.Context, conn grpc.ClientConnInterface, shape string) {
	for _, ending := range []string{"return", "status", "error"} {
		note(shape+" "+ending, call(ctx, conn, shape, ending))
	}
	note(shape+" without a token", call(context.Background(), conn, shape, "return"))
	limited, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
	defer cancel()
	note(shape+" deadline", call(limited, conn, shape, "deadline"))
	cancelled, cancel := context.WithCancel(ctx)
	time.AfterFunc(300*time.Millisecond, cancel)
	note(shape+" cancel", call(cancelled, conn, shape, "cancel"))
	if shape != "duplex" {
		note(shape+" retried", call(ctx, conn, shape, "retried", retry.WithMax(3))[0])
	}
}

func observeStandardServices(ctx context.Context, conn grpc.ClientConnInterface, checks *health.Server) {
	asking := must(reflectionpb.NewServerReflectionClient(conn).ServerReflectionInfo(ctx))
	must(0, asking.Send(&reflectionpb.ServerReflectionRequest{MessageRequest: &reflectionpb.ServerReflectionRequest_ListServices{}}))
	for _, one := range must(asking.Recv()).GetListServicesResponse().Service {
		note("reflection", one.Name)
	}
	must(0, asking.CloseSend())
	note("health", must(healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{})).Status)
	checks.Shutdown()
	time.Sleep(500 * time.Millisecond)
	counting := retry.WithOnRetryCallback(func(context.Context, uint, error) { note("retries without a server", "one") })
	note("calls while not serving", call(ctx, conn, "unary", "late"), call(ctx, conn, "duplex", "late"),
		call(ctx, conn, "stream", "late", retry.WithMax(3), counting))
	_, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{})
	note("health while not serving", status.Code(err))
	checks.Resume()
	note("a call that waits for ready", call(ctx, conn, "unary", "ready", grpc.WaitForReady(true)))
}

func main() {
	ctx := metadata.AppendToOutgoingContext(context.Background(), "authorization", "bearer token")
	metrics, registry, checks := measured.NewServerMetrics(), prometheus.NewRegistry(), health.NewServer()
	registry.MustRegister(metrics)
	trusted := realip.WithTrustedPeers([]netip.Prefix{})
	running, conn, start := create(
		[]grpc.UnaryServerInterceptor{metrics.UnaryServerInterceptor(), auth.UnaryServerInterceptor(authorize), realip.UnaryServerInterceptorOpts(trusted)},
		[]grpc.StreamServerInterceptor{metrics.StreamServerInterceptor(), auth.StreamServerInterceptor(authorize)})
	pb.RegisterTestServiceServer(running, service{})
	healthpb.RegisterHealthServer(running, checks)
	reflection.Register(running)
	start()
	call(ctx, conn, "unary", "describe", grpc.WaitForReady(true))
	observeStandardServices(ctx, conn, checks)
	for _, shape := range []string{"unary", "stream", "duplex"} {
		observeEndings(ctx, conn, shape)
	}
	time.Sleep(300 * time.Millisecond)
	for _, family := range must(registry.Gather()) {
		for _, metric := range family.Metric {
			if labels := fmt.Sprint(metric.Label); strings.Contains(labels, name) {
				note(family.GetName()+strings.Join(strings.Fields(labels), " "), metric.GetCounter().GetValue())
			}
		}
	}
	time.AfterFunc(200*time.Millisecond, running.GracefulStop)
	note("a call at a graceful stop", call(ctx, conn, "unary", "slow"))

	policy := must(authz.NewStatic(`{"name": "all", "allow_rules": [{"name": "all"}]}`))
	running, conn, start = create([]grpc.UnaryServerInterceptor{policy.UnaryInterceptor}, nil)
	pb.RegisterTestServiceServer(running, service{})
	start()
	note("authz", call(ctx, conn, "unary", "authz", grpc.WaitForReady(true))[0])
	delete(seen, "unary authz: the handler")
	running.GracefulStop()
	must(0, json.NewEncoder(os.Stdout).Encode(seen))
}
