package aspengrpc

import (
	"context"
	"io"
	"net"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"aspen"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/reflection"
	"google.golang.org/grpc/status"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func errorOf[T any](_ T, err error) error { return err }

func wantEqual(t *testing.T, got, want any) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}

func wantStatus(t *testing.T, err error, code codes.Code, text string) {
	t.Helper()
	if got, ok := status.FromError(err); !ok || got.Code() != code || !strings.Contains(got.Message(), text) {
		t.Fatalf("got %v, want %v with %q", err, code, text)
	}
}

// background has a deadline beyond which a test has failed.
func background(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func embedded(t *testing.T) *aspen.Node {
	node := must(aspen.Open(background(t), filepath.Join(t.TempDir(), "data")))
	t.Cleanup(func() { _ = node.Close(context.Background()) })
	return node
}

// A setup describes a server and a client for either transport.
type setup struct {
	handle   handler
	server   ServerOptions
	client   ClientOptions
	register func(reflection.GRPCServer)
}

type stoppable interface {
	reflection.GRPCServer
	Stop()
	GracefulStop()
}

// A rig is a running setup.
type rig struct {
	ctx    context.Context
	conn   grpc.ClientConnInterface
	server stoppable
	served chan error // the result of Serve
}

func (s setup) start(t *testing.T, server stoppable, conn grpc.ClientConnInterface) rig {
	pb.RegisterTestServiceServer(server, service{handle: s.handle})
	if s.register != nil {
		s.register(server)
	}
	t.Cleanup(server.Stop)
	return rig{background(t), conn, server, make(chan error, 1)}
}

func (s setup) onAspen(t *testing.T, node *aspen.Node) rig {
	server := NewServer(node, s.server)
	r := s.start(t, server, NewClient(node, s.client))
	wantEqual(t, server.Start(r.ctx), nil)
	go func() { r.served <- server.Serve() }()
	return r
}

func (s setup) onGRPC(t *testing.T) rig {
	options := []grpc.ServerOption{
		grpc.ChainUnaryInterceptor(s.server.UnaryInterceptors...), grpc.ChainStreamInterceptor(s.server.StreamInterceptors...),
	}
	if s.server.MaxRecvMsgSize != 0 {
		options = append(options, grpc.MaxRecvMsgSize(s.server.MaxRecvMsgSize))
	}
	if s.server.MaxSendMsgSize != 0 {
		options = append(options, grpc.MaxSendMsgSize(s.server.MaxSendMsgSize))
	}
	server, listener := grpc.NewServer(options...), must(net.Listen("tcp", "127.0.0.1:0"))
	conn := must(grpc.NewClient("passthrough:///"+listener.Addr().String(), grpc.WithNoProxy(),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(s.client.CallOptions...),
		grpc.WithChainUnaryInterceptor(s.client.UnaryInterceptors...), grpc.WithChainStreamInterceptor(s.client.StreamInterceptors...)))
	t.Cleanup(func() { _ = conn.Close() })
	r := s.start(t, server, conn)
	go func() { r.served <- server.Serve(listener) }()
	return r
}

// onBoth makes the same assertions of gRPC itself and of the adapter.
func (s setup) onBoth(t *testing.T, body func(*testing.T, rig)) {
	t.Run("grpc", func(t *testing.T) { body(t, s.onGRPC(t)) })
	t.Run("aspen", func(t *testing.T) { body(t, s.onAspen(t, embedded(t))) })
}

// onEach is onBoth for each shape of call.
func (s setup) onEach(t *testing.T, body func(*testing.T, rig, caller)) {
	for name, shape := range shapes {
		t.Run(name, func(t *testing.T) {
			s.onBoth(t, func(t *testing.T, r rig) {
				body(t, r, func(ctx context.Context, request string, options ...grpc.CallOption) (string, error) {
					return shape(ctx, pb.NewTestServiceClient(r.conn), &pb.Payload{Body: []byte(request)}, options)
				})
			})
		})
	}
}

// A handler answers one request with one reply, in any shape of call. A caller makes such a call.
type (
	handler func(ctx context.Context, request string) (string, error)
	caller  func(ctx context.Context, request string, options ...grpc.CallOption) (string, error)
)

func echo(_ context.Context, request string) (string, error) { return request, nil }

type service struct {
	pb.UnimplementedTestServiceServer
	handle handler
}

func (s service) answer(ctx context.Context, request *pb.Payload) (*pb.Payload, error) {
	reply, err := s.handle(ctx, string(request.GetBody()))
	return &pb.Payload{Body: []byte(reply)}, err
}

func (s service) UnaryCall(ctx context.Context, request *pb.SimpleRequest) (*pb.SimpleResponse, error) {
	reply, err := s.answer(ctx, request.Payload)
	return &pb.SimpleResponse{Payload: reply}, err
}

func (s service) StreamingOutputCall(request *pb.StreamingOutputCallRequest, stream pb.TestService_StreamingOutputCallServer) error {
	reply, err := s.answer(stream.Context(), request.Payload)
	if err != nil {
		return err
	}
	return stream.Send(&pb.StreamingOutputCallResponse{Payload: reply})
}

func (s service) FullDuplexCall(stream pb.TestService_FullDuplexCallServer) error {
	request, err := stream.Recv()
	if err != nil {
		return err
	}
	return s.StreamingOutputCall(request, stream)
}

// StreamingInputCall replies with a message that has a payload, as the other methods do.
func (s service) StreamingInputCall(stream pb.TestService_StreamingInputCallServer) error {
	request, err := stream.Recv()
	if err != nil {
		return err
	}
	reply, err := s.answer(stream.Context(), request.Payload)
	if err != nil {
		return err
	}
	return stream.SendMsg(&pb.SimpleResponse{Payload: reply})
}

var shapes = map[string]func(context.Context, pb.TestServiceClient, *pb.Payload, []grpc.CallOption) (string, error){
	"unary": func(ctx context.Context, client pb.TestServiceClient, request *pb.Payload, o []grpc.CallOption) (string, error) {
		reply, err := client.UnaryCall(ctx, &pb.SimpleRequest{Payload: request}, o...)
		return string(reply.GetPayload().GetBody()), err
	},
	"stream": func(ctx context.Context, client pb.TestServiceClient, request *pb.Payload, o []grpc.CallOption) (string, error) {
		stream, err := client.StreamingOutputCall(ctx, &pb.StreamingOutputCallRequest{Payload: request}, o...)
		return converse(stream, err, nil)
	},
	"upload": func(ctx context.Context, client pb.TestServiceClient, request *pb.Payload, o []grpc.CallOption) (string, error) {
		stream, err := client.StreamingInputCall(ctx, o...)
		return converse(stream, err, &pb.StreamingInputCallRequest{Payload: request})
	},
	"duplex": func(ctx context.Context, client pb.TestServiceClient, request *pb.Payload, o []grpc.CallOption) (string, error) {
		stream, err := client.FullDuplexCall(ctx, o...)
		return converse(stream, err, &pb.StreamingOutputCallRequest{Payload: request})
	},
}

// converse sends the request, if there is one, and reads to the end. It leaves the request open.
func converse(stream grpc.ClientStream, err error, request any) (body string, _ error) {
	if err == nil && request != nil {
		if err = stream.SendMsg(request); err == io.EOF {
			err = nil
		}
	}
	for err == nil {
		var reply pb.SimpleResponse
		err = stream.RecvMsg(&reply)
		body += string(reply.GetPayload().GetBody())
	}
	if err == io.EOF {
		err = nil
	}
	return body, err
}
