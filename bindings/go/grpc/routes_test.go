package aspengrpc

import (
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/reflection"
)

const testService = "grpc.testing.TestService"

func TestATargetThatIsNotServingGetsNoCall(t *testing.T) {
	node, checks := embedded(t), health.NewServer()
	r := setup{handle: echo, client: ClientOptions{Target: testService}, register: func(server reflection.GRPCServer) {
		healthpb.RegisterHealthServer(server, checks)
	}}.onAspen(t, node)
	methods := must(node.Services(r.ctx))[1].Methods
	wantEqual(t, slices.Contains(methods, "grpc-ready") && slices.Contains(methods, "grpc-health-v1-Health-Check"), true)
	for name, shape := range shapes {
		call := func(conn grpc.ClientConnInterface, options ...grpc.CallOption) (string, error) {
			return shape(r.ctx, pb.NewTestServiceClient(conn), &pb.Payload{Body: []byte(name)}, options)
		}
		checks.Shutdown()
		time.Sleep(verdictTime + time.Millisecond)
		wantStatus(t, errorOf(call(r.conn)), codes.Unavailable, "is not serving")
		wantEqual(t, must(call(NewClient(node, ClientOptions{}))), name)
		state := must(healthpb.NewHealthClient(r.conn).Check(r.ctx, &healthpb.HealthCheckRequest{}))
		wantEqual(t, state.Status, healthpb.HealthCheckResponse_NOT_SERVING)
		checks.Resume()
		wantEqual(t, must(call(r.conn, grpc.WaitForReady(true))), name)
	}
}

func TestAnotherProgramsHealthIsRefused(t *testing.T) {
	r := setup{handle: echo, register: func(server reflection.GRPCServer) {
		healthpb.RegisterHealthServer(server, health.NewServer())
	}}.onAspen(t, embedded(t))
	wantStatus(t, r.conn.Invoke(r.ctx, "/shop.Stock/Get", &pb.Empty{}, &pb.Empty{}), codes.Unavailable, "")
	_, err := healthpb.NewHealthClient(r.conn).Check(r.ctx, &healthpb.HealthCheckRequest{})
	wantStatus(t, err, codes.FailedPrecondition, "ClientOptions.Target")
}
