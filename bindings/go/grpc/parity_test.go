package aspengrpc

// What a program can observe is the same over gRPC and over aspen.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/reflection"
	"google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

func TestMetadataAndStatuses(t *testing.T) {
	detailed := must(status.New(codes.NotFound, "\tno such\r\nitem ☺").WithDetails(&pb.Payload{Body: []byte{0, 255}}))
	failures := map[string]error{
		"ok": nil, "detailed": detailed.Err(), "silent": status.Error(codes.Unavailable, ""),
		"plain": errors.New("boom"), "late": fmt.Errorf("query: %w", context.DeadlineExceeded),
	}
	roles, tokens := []string{"a, b", "", "c"}, []string{"\x00\xff\n", ""}
	setup{handle: func(ctx context.Context, request string) (string, error) {
		given, _ := metadata.FromIncomingContext(ctx)
		must(0, grpc.SetHeader(ctx, metadata.MD{"role": given["role"][:1]}))
		must(0, grpc.SetHeader(ctx, metadata.MD{"role": given["role"][1:]}))
		must(0, grpc.SetTrailer(ctx, metadata.MD{"token-bin": given["token-bin"]}))
		must(0, grpc.SetTrailer(ctx, metadata.MD{"forged": given["grpc-status"]}))
		return request, failures[request]
	}}.onEach(t, func(t *testing.T, r rig, call caller) {
		ctx := metadata.NewOutgoingContext(r.ctx, metadata.MD{"role": roles, "token-bin": tokens, "grpc-status": {"0"}})
		for request, failure := range failures {
			var header, trailer metadata.MD
			var finished []error
			_, err := call(ctx, request, grpc.Header(&header), grpc.Trailer(&trailer),
				grpc.OnFinish(func(err error) { finished = append(finished, err) }))
			if !proto.Equal(status.Convert(err).Proto(), statusOf(failure).Proto()) {
				t.Fatalf("%s: got %v", request, err)
			}
			wantEqual(t, []any{header["role"], trailer["token-bin"], len(trailer["forged"])}, []any{roles, tokens, 0})
			wantEqual(t, []any{len(finished), status.Code(finished[0])}, []any{1, status.Code(err)})
		}
		for _, pair := range [][]string{{"role", "two\nlines"}, {"role", "ü"}, {"a b", "c"}, {"", "c"}} {
			wantStatus(t, errorOf(call(metadata.AppendToOutgoingContext(r.ctx, pair...), "ok")), codes.Internal, "")
		}
	})
}

func TestAHandlersContext(t *testing.T) {
	setup{handle: func(ctx context.Context, _ string) (string, error) {
		method, _ := grpc.Method(ctx)
		from, _ := peer.FromContext(ctx)
		_, limited := ctx.Deadline()
		must(0, grpc.SendHeader(ctx, nil))
		late := grpc.SetHeader(ctx, metadata.Pairs("a", "b"))
		return fmt.Sprint(strings.HasPrefix(method, "/grpc.testing.TestService/"), from.Addr.String() != "", late != nil, limited), nil
	}}.onEach(t, func(t *testing.T, r rig, call caller) {
		var server peer.Peer
		wantEqual(t, must(call(r.ctx, "", grpc.Peer(&server))), "true true true true")
		wantEqual(t, server.Addr.String() != "", true)
		wantEqual(t, must(call(t.Context(), "")), "true true true false")
	})
}

// A gate is a handler that waits until it is opened or its call ends.
type gate struct {
	entered, open chan struct{}
	left          chan error
}

func newGate() gate { return gate{make(chan struct{}, 1), make(chan struct{}), make(chan error, 1)} }

func (g gate) handle(ctx context.Context, request string) (string, error) {
	if request == "wait" {
		g.entered <- struct{}{}
		select {
		case <-g.open:
		case <-ctx.Done():
		}
		g.left <- ctx.Err()
	} else if request == "hang" {
		<-ctx.Done()
	}
	return request, ctx.Err()
}

// enter returns the outcome of a call that has reached the gate.
func (g gate) enter(ctx context.Context, call caller) <-chan error {
	outcome := make(chan error, 1)
	go func() { outcome <- errorOf(call(ctx, "wait")) }()
	<-g.entered
	return outcome
}

func TestCancellationAndDeadlines(t *testing.T) {
	g := newGate()
	setup{handle: g.handle}.onEach(t, func(t *testing.T, r rig, call caller) {
		ctx, cancel := context.WithCancel(r.ctx)
		outcome := g.enter(ctx, call)
		cancel()
		wantStatus(t, <-outcome, codes.Canceled, "")
		wantEqual(t, <-g.left, context.Canceled)
		ctx, cancel = context.WithTimeout(r.ctx, 20*time.Millisecond)
		defer cancel()
		wantStatus(t, errorOf(call(ctx, "hang")), codes.DeadlineExceeded, "")
	})
}

func TestAGracefulStopWaitsForCalls(t *testing.T) {
	g := newGate()
	setup{handle: g.handle}.onEach(t, func(t *testing.T, r rig, call caller) {
		outcome := g.enter(r.ctx, call)
		go r.server.GracefulStop()
		err := error(nil)
		for err == nil {
			_, err = call(r.ctx, "")
		}
		wantStatus(t, err, codes.Unavailable, "")
		wantEqual(t, len(r.served), 0)
		g.open <- struct{}{}
		wantEqual(t, []error{<-outcome, <-g.left, <-r.served}, []error{nil, nil, nil})
	})
}

func TestStopEndsCallsAndAGracefulStop(t *testing.T) {
	g := newGate()
	setup{handle: g.handle}.onEach(t, func(t *testing.T, r rig, call caller) {
		outcome, stopped := g.enter(r.ctx, call), make(chan struct{})
		go func() {
			r.server.GracefulStop()
			close(stopped)
		}()
		r.server.Stop()
		wantStatus(t, <-outcome, codes.Unavailable, "")
		wantEqual(t, <-g.left, context.Canceled)
		<-stopped
	})
}

func TestInterceptorsRunInOrder(t *testing.T) {
	var s setup
	note := func(ctx context.Context, cc *grpc.ClientConn, name string) context.Context {
		return metadata.AppendToOutgoingContext(ctx, "way", name, "target", cc.Target())
	}
	for _, name := range []string{"1", "2"} {
		admit := func(ctx context.Context, method string) error {
			if len(metadata.ValueFromIncomingContext(ctx, "refuse")) > 0 {
				return status.Error(codes.Unauthenticated, name+method)
			}
			return grpc.SetTrailer(ctx, metadata.Pairs("way", name))
		}
		s.client.UnaryInterceptors = append(s.client.UnaryInterceptors, func(ctx context.Context, method string, request, reply any,
			cc *grpc.ClientConn, next grpc.UnaryInvoker, o ...grpc.CallOption) error {
			return next(note(ctx, cc, name), method, request, reply, cc, o...)
		})
		s.client.StreamInterceptors = append(s.client.StreamInterceptors, func(ctx context.Context, shape *grpc.StreamDesc,
			cc *grpc.ClientConn, method string, next grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
			return next(note(ctx, cc, name), shape, cc, method, o...)
		})
		s.server.UnaryInterceptors = append(s.server.UnaryInterceptors, func(ctx context.Context, request any,
			info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			if err := admit(ctx, info.FullMethod); err != nil {
				return nil, err
			}
			return next(ctx, request)
		})
		s.server.StreamInterceptors = append(s.server.StreamInterceptors, func(handlers any, stream grpc.ServerStream,
			info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
			if err := admit(stream.Context(), info.FullMethod); err != nil {
				return err
			}
			return next(handlers, stream)
		})
	}
	s.handle = func(ctx context.Context, _ string) (string, error) {
		return strings.Join(metadata.ValueFromIncomingContext(ctx, "way"), " "), nil
	}
	s.onEach(t, func(t *testing.T, r rig, call caller) {
		var trailer metadata.MD
		wantEqual(t, must(call(r.ctx, "", grpc.Trailer(&trailer))), "1 2")
		wantEqual(t, trailer["way"], []string{"1", "2"})
		refused := metadata.AppendToOutgoingContext(r.ctx, "refuse", "yes")
		wantStatus(t, errorOf(call(refused, "")), codes.Unauthenticated, "1/grpc.testing.TestService/")
	})
}

func TestSizeLimits(t *testing.T) {
	setup{
		handle: echo,
		server: ServerOptions{MaxRecvMsgSize: 400, MaxSendMsgSize: 300},
		client: ClientOptions{CallOptions: []grpc.CallOption{grpc.MaxCallRecvMsgSize(100)}},
	}.onEach(t, func(t *testing.T, r rig, call caller) {
		text, wider := func(bytes int) string { return strings.Repeat("x", bytes) }, grpc.MaxCallRecvMsgSize(messageBytesMax)
		wantEqual(t, must(call(r.ctx, text(200), wider)), text(200))
		wantStatus(t, errorOf(call(r.ctx, text(200))), codes.ResourceExhausted, "100")
		wantStatus(t, errorOf(call(r.ctx, text(60), grpc.MaxCallSendMsgSize(50))), codes.ResourceExhausted, "50")
		wantStatus(t, errorOf(call(r.ctx, text(350), wider)), codes.ResourceExhausted, "300")
		wantStatus(t, errorOf(call(r.ctx, text(450), wider)), codes.ResourceExhausted, "400")
	})
}

// reversed is protobuf from back to front.
type reversed struct{}

func (reversed) Name() string { return "reversed" }

func (reversed) Marshal(message any) ([]byte, error) {
	data, err := proto.Marshal(message.(proto.Message))
	slices.Reverse(data)
	return data, err
}

func (reversed) Unmarshal(data []byte, message any) error {
	data = slices.Clone(data)
	slices.Reverse(data)
	return proto.Unmarshal(data, message.(proto.Message))
}

func init() { encoding.RegisterCodec(reversed{}) }

func TestCodecs(t *testing.T) {
	setup{handle: echo}.onEach(t, func(t *testing.T, r rig, call caller) {
		for _, option := range []grpc.CallOption{
			grpc.CallContentSubtype("Reversed"), grpc.ForceCodec(reversed{}), grpc.ForceCodecV2(encoding.GetCodecV2("proto")),
		} {
			wantEqual(t, must(call(r.ctx, "text", option)), "text")
		}
		wantStatus(t, errorOf(call(r.ctx, "text", grpc.CallContentSubtype("absent"))), codes.Internal, "absent")
		wantStatus(t, errorOf(call(r.ctx, "text", grpc.ForceCodec(reversed{}), grpc.CallContentSubtype("proto"))), codes.Internal, "")
	})
}

func TestAStreamsHeaderComesBeforeItsMessages(t *testing.T) {
	g := newGate()
	setup{handle: func(ctx context.Context, request string) (string, error) {
		if request == "fail" {
			return "", status.Error(codes.Aborted, "")
		}
		must(0, grpc.SendHeader(ctx, metadata.Pairs("h", "1")))
		must(0, grpc.SetTrailer(ctx, metadata.Pairs("t", "2")))
		return g.handle(ctx, request)
	}}.onBoth(t, func(t *testing.T, r rig) {
		start := func(request string) pb.TestService_FullDuplexCallClient {
			stream := must(pb.NewTestServiceClient(r.conn).FullDuplexCall(r.ctx))
			wantEqual(t, stream.Send(&pb.StreamingOutputCallRequest{Payload: &pb.Payload{Body: []byte(request)}}), nil)
			return stream
		}
		stream := start("wait")
		wantEqual(t, must(stream.Header())["h"], []string{"1"})
		g.open <- <-g.entered
		wantEqual(t, must(converse(stream, <-g.left, nil)), "wait")
		wantEqual(t, []any{must(stream.Header())["h"], stream.Trailer()["t"]}, []any{[]string{"1"}, []string{"2"}})
		wantEqual(t, stream.Send(&pb.StreamingOutputCallRequest{}), io.EOF)
		<-stream.Context().Done()

		stream = start("fail")
		wantEqual(t, must(stream.Header()), metadata.MD(nil))
		wantStatus(t, errorOf(stream.Recv()), codes.Aborted, "")
	})
}

func TestMethodsAndNumbersOfMessages(t *testing.T) {
	setup{handle: echo}.onBoth(t, func(t *testing.T, r rig) {
		send := func(method string, count int) error {
			stream := must(r.conn.NewStream(r.ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method))
			for range count {
				_ = stream.SendMsg(&pb.Empty{})
			}
			return errorOf(converse(stream, stream.CloseSend(), nil))
		}
		for _, method := range []string{pb.TestService_UnaryCall_FullMethodName, pb.TestService_StreamingOutputCall_FullMethodName} {
			wantEqual(t, send(method, 1), nil)
			wantStatus(t, send(method, 0), codes.Internal, "")
			wantStatus(t, send(method, 2), codes.Internal, "")
		}
		for _, method := range []string{"/grpc.testing.TestService/Absent", pb.TestService_EmptyCall_FullMethodName} {
			wantStatus(t, send(method, 1), codes.Unimplemented, "")
			wantStatus(t, r.conn.Invoke(r.ctx, method, &pb.Empty{}, &pb.Empty{}), codes.Unimplemented, "")
		}
	})
}

func TestHealthAndReflection(t *testing.T) {
	setup{register: func(server reflection.GRPCServer) {
		grpc_health_v1.RegisterHealthServer(server, health.NewServer())
		reflection.RegisterV1(server)
	}}.onBoth(t, func(t *testing.T, r rig) {
		checks, serving := grpc_health_v1.NewHealthClient(r.conn), grpc_health_v1.HealthCheckResponse_SERVING
		wantEqual(t, must(checks.Check(r.ctx, &grpc_health_v1.HealthCheckRequest{})).Status, serving)
		wantEqual(t, must(must(checks.Watch(r.ctx, &grpc_health_v1.HealthCheckRequest{})).Recv()).Status, serving)

		stream := must(grpc_reflection_v1.NewServerReflectionClient(r.conn).ServerReflectionInfo(r.ctx))
		list := &grpc_reflection_v1.ServerReflectionRequest_ListServices{}
		wantEqual(t, stream.Send(&grpc_reflection_v1.ServerReflectionRequest{MessageRequest: list}), nil)
		var names []string
		for _, listed := range must(stream.Recv()).GetListServicesResponse().Service {
			names = append(names, listed.Name)
		}
		wantEqual(t, names, []string{"grpc.health.v1.Health", "grpc.reflection.v1.ServerReflection", "grpc.testing.TestService"})
	})
}

func TestAReplysMetadataNeedNotBeASCII(t *testing.T) {
	setup{handle: func(ctx context.Context, request string) (string, error) {
		md := metadata.Pairs("user", "José ☺")
		return request, errors.Join(grpc.SetHeader(ctx, md), grpc.SetTrailer(ctx, md))
	}}.onEach(t, func(t *testing.T, r rig, call caller) {
		var header, trailer metadata.MD
		wantEqual(t, errorOf(call(r.ctx, "", grpc.Header(&header), grpc.Trailer(&trailer))), nil)
		wantEqual(t, slices.Concat(header["user"], trailer["user"]), []string{"José ☺", "José ☺"})
	})
}
