package aspengrpc

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"log"
	"os"
	"strings"
	"testing"

	"aspen"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

func TestTheMappingOfAllLanguages(t *testing.T) {
	var fixture struct {
		GRPC struct {
			Codes []struct {
				Error string
				Code  codes.Code
			}
			Metadata []struct {
				Pairs   [][2]string
				Headers map[string]string
			}
		}
	}
	wantEqual(t, json.Unmarshal(must(os.ReadFile("../../../cross_lang_tests/fixtures/rpc.json")), &fixture), nil)
	wantEqual(t, len(fixture.GRPC.Codes) > 0 && len(fixture.GRPC.Metadata) > 0, true)
	for code := aspen.Code(1); code.String() != "UNKNOWN"; code++ {
		want := codes.Unknown
		for _, row := range fixture.GRPC.Codes {
			if row.Error == code.String() {
				want = row.Code
			}
		}
		wantEqual(t, status.Code(toStatusError(&aspen.Error{Code: code})), want)
	}
	for _, row := range fixture.GRPC.Metadata {
		md := metadata.MD{}
		for _, pair := range row.Pairs {
			if strings.HasSuffix(pair[0], "-bin") {
				pair[1] = string(must(hex.DecodeString(pair[1])))
			}
			md.Append(pair[0], pair[1])
		}
		wantEqual(t, must(toHeaders(md, isRequestText)), row.Headers)
		wantEqual(t, must(toMetadata(row.Headers)), md)
	}
}

func TestOptionsAreHonouredOrRefused(t *testing.T) {
	type foreign struct{ grpc.EmptyCallOption }
	node := embedded(t)
	r := setup{handle: echo}.onAspen(t, node)
	for _, shape := range shapes {
		call := func(option grpc.CallOption) error {
			return errorOf(shape(r.ctx, pb.NewTestServiceClient(r.conn), nil, []grpc.CallOption{option}))
		}
		for name, option := range map[string]grpc.CallOption{
			"PerRPCCredentials":  grpc.PerRPCCredentials(nil),
			"CallAuthority":      grpc.CallAuthority("other"),
			"MaxCallRecvMsgSize": grpc.MaxCallRecvMsgSize(messageBytesMax + 1),
			"MaxCallSendMsgSize": grpc.MaxCallSendMsgSize(messageBytesMax + 1),
			"HeaderCallOption":   &grpc.HeaderCallOption{},
		} {
			wantStatus(t, call(option), codes.InvalidArgument, name)
		}
		for _, option := range []grpc.CallOption{grpc.UseCompressor("gzip"), foreign{}, &foreign{}} {
			wantEqual(t, call(option), nil)
		}
	}
	wantStatus(t, NewServer(node, ServerOptions{MaxRecvMsgSize: messageBytesMax + 1}).Serve(), codes.InvalidArgument, "MaxRecvMsgSize")
}

func TestACallWaitsForAServerOnlyIfAskedTo(t *testing.T) {
	for name, shape := range shapes {
		t.Run(name, func(t *testing.T) {
			node, outcome := embedded(t), make(chan error)
			client := pb.NewTestServiceClient(NewClient(node, ClientOptions{}))
			go func() {
				outcome <- errorOf(shape(t.Context(), client, nil, []grpc.CallOption{grpc.WaitForReady(true)}))
			}()
			wantStatus(t, errorOf(shape(t.Context(), client, nil, nil)), codes.Unavailable, "")
			setup{handle: echo}.onAspen(t, node)
			wantEqual(t, <-outcome, nil)
		})
	}
}

func TestPlainAspenProgramsInteroperate(t *testing.T) {
	node := embedded(t)
	r := setup{handle: func(ctx context.Context, _ string) (string, error) {
		from, _ := peer.FromContext(ctx)
		return "", status.Error(codes.NotFound, from.Addr.String())
	}}.onAspen(t, node)
	failed := node.Call(r.ctx, "grpc.testing.TestService.UnaryCall", []byte{}, nil).(*aspen.Error)
	wantEqual(t, []any{failed.Status, failed.RemoteMessage}, []any{5, node.ID()})

	must(node.Serve(r.ctx, "plain", aspen.Methods{"M": aspen.Unary(func(context.Context, []byte) ([]byte, error) {
		return nil, &aspen.StatusError{Status: 404, Message: "gone"}
	})}))
	wantEqual(t, r.conn.Invoke(r.ctx, "/plain/M", &pb.Empty{}, &pb.Empty{}).Error(), status.Error(codes.Unknown, "gone").Error())
}

func TestServeSaysWhyItEnds(t *testing.T) {
	node := embedded(t)
	r := setup{}.onAspen(t, node)
	second := NewServer(node, ServerOptions{})
	pb.RegisterTestServiceServer(second, service{})
	wantEqual(t, second.Serve().(*aspen.Error).Code, aspen.ErrAlreadyExists)
	second.Stop()
	wantEqual(t, second.Serve(), grpc.ErrServerStopped)
	wantEqual(t, node.Close(r.ctx), nil)
	wantEqual(t, strings.Contains((<-r.served).Error(), "the node has closed"), true)
}

func TestAReplyLeavesOutWhatCannotTravel(t *testing.T) {
	var logged strings.Builder
	log.SetOutput(&logged)
	defer log.SetOutput(os.Stderr)
	node := embedded(t)
	r := setup{handle: func(ctx context.Context, _ string) (string, error) {
		md := metadata.MD{"user": {"a\nb", "\x00", "\xff", "good"}, "a b": {"c"}}
		must(0, grpc.SetHeader(ctx, md))
		must(0, grpc.SetTrailer(ctx, md))
		return "", must(status.New(codes.NotFound, "no").WithDetails(&pb.Payload{Body: make([]byte, 13000)})).Err()
	}}.onAspen(t, node)
	var header, trailer metadata.MD
	options, good := []grpc.CallOption{grpc.Header(&header), grpc.Trailer(&trailer)}, metadata.Pairs("user", "good")
	for _, shape := range shapes {
		for range 2 {
			_, err := shape(r.ctx, pb.NewTestServiceClient(r.conn), nil, options)
			wantEqual(t, []any{err.Error(), header, trailer}, []any{status.Error(codes.NotFound, "no").Error(), good, good})
		}
	}
	log.SetOutput(os.Stderr) // takes the logger's lock, after which the text may be read
	wantEqual(t, strings.Count(logged.String(), "leaves out the details"), len(shapes))

	must(node.Serve(r.ctx, "plain", aspen.Methods{"M": aspen.Unary(func(ctx context.Context, request []byte) ([]byte, error) {
		return request, aspen.SetTrailers(ctx, map[string]string{"user": "good", "token-bin": "!!"})
	})}))
	wantEqual(t, r.conn.Invoke(r.ctx, "/plain/M", &pb.Empty{}, &pb.Empty{}, options...), nil)
	wantEqual(t, trailer, good)
}
