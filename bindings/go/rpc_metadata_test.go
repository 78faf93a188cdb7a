package aspen

import (
	"context"
	"io"
	"testing"
)

const exactMessage = "\tno such\r\nitem ☺"

var someHeaders, someTrailers = map[string]string{"h": "1"}, map[string]string{"t": "2"}

// withMetadata takes every shape of call, and fails if its request is true.
var withMetadata = ClientStreaming(func(ctx context.Context, receive func() (bool, error)) (int, error) {
	must(0, SetTrailers(ctx, map[string]string{"replaced": ""}))
	must(0, SendHeaders(ctx, someHeaders))
	must(0, SetTrailers(ctx, someTrailers))
	if must(receive()) {
		return 0, &StatusError{404, exactMessage}
	}
	return 1, nil
})

func readToEnd(ctx context.Context, stream *Stream[Body]) (err error) {
	stream.All(ctx)(func(_ Body, failure error) bool {
		err = failure
		return true
	})
	return err
}

func TestEveryShapeOfReplyHasItsMetadata(t *testing.T) {
	everywhere(t, func(t *testing.T, server, caller *Node) {
		ctx := background(t)
		must(server.Serve(ctx, "s", Methods{"m": withMetadata, "echo": echo}))
		var metadata ReplyMetadata
		options := CallOptions{Metadata: &metadata}
		shapes := []func(fail bool) error{
			func(fail bool) error { return caller.CallWith(ctx, "s.m", fail, nil, options) },
			func(fail bool) error { return readToEnd(ctx, must(caller.CallStreamWith(ctx, "s.m", fail, options))) },
			func(fail bool) error {
				upload := must(caller.CallClientStream(ctx, "s.m", options))
				must(0, upload.Send(ctx, fail))
				return upload.Finish(ctx, nil)
			},
			func(fail bool) error {
				call := must(caller.CallDuplex(ctx, "s.m", options))
				must(0, call.Send(ctx, fail))
				return readToEnd(ctx, call.Stream)
			},
			func(fail bool) error {
				reply := must(caller.CallAll(ctx, "s.m", fail, NeedAll, CallOptions{}))[0]
				metadata = ReplyMetadata{Headers: reply.Headers, Trailers: reply.Trailers}
				return reply.Err
			},
		}
		check := func() {
			for _, call := range shapes {
				wantEqual(t, call(false), nil)
				wantEqual(t, []any{metadata.Headers, metadata.Trailers}, []any{someHeaders, someTrailers})
				failed := wantCode(t, call(true), ErrRemote)
				wantEqual(t, []any{metadata.Headers, metadata.Trailers}, []any{someHeaders, someTrailers})
				wantEqual(t, []any{failed.RemoteMessage, failed.Headers(), failed.Trailers()}, []any{exactMessage, someHeaders, someTrailers})
				wantEqual(t, caller.CallWith(ctx, "s.echo", 1, nil, options), nil)
				wantEqual(t, metadata, ReplyMetadata{})
			}
		}
		check()
		pass := func(ctx context.Context, _ *Operation, next func(context.Context) error) error { return next(ctx) }
		server.Intercept(pass)
		caller.Intercept(pass)
		check()
		wantFailure(t, errorOf(caller.CallAll(ctx, "s.m", false, NeedAll, options)), ErrInvalidArgument, "each Reply")
	})
}

func TestAStreamsHeadersComeBeforeItsParts(t *testing.T) {
	ctx, node := background(t), embedded(t)
	must(node.Serve(ctx, "s", Methods{"m": withMetadata}))
	var metadata ReplyMetadata
	wantCode(t, errorOf(metadata.WaitForHeaders(ctx)), ErrInvalidArgument)
	call := must(node.CallDuplex(ctx, "s.m", CallOptions{Metadata: &metadata}))
	wantEqual(t, must(metadata.WaitForHeaders(ctx)), someHeaders)
	wantEqual(t, call.Send(ctx, false), nil)
	must(call.Next(ctx))
	wantEqual(t, metadata.Headers, someHeaders)
	wantEqual(t, errorOf(call.Next(ctx)), io.EOF)
	wantEqual(t, must(metadata.WaitForHeaders(ctx)), someHeaders)
}

func TestLateHeadersAreRefusedInTheHandler(t *testing.T) {
	ctx, node, refusals := background(t), embedded(t), make(chan error, 1)
	must(node.Serve(ctx, "s", Methods{"m": Streaming(func(ctx context.Context, afterPart bool, send func(int) error) error {
		if afterPart {
			must(0, send(1))
		} else {
			must(0, SendHeaders(ctx, someHeaders))
		}
		refusals <- SendHeaders(ctx, someHeaders)
		return nil
	})}))
	for _, afterPart := range []bool{false, true} {
		wantEqual(t, readToEnd(ctx, must(node.CallStream(ctx, "s.m", afterPart))), nil)
		wantFailure(t, <-refusals, ErrInvalidArgument, "trailers")
	}
	wantFailure(t, SendHeaders(ctx, someHeaders), ErrInvalidArgument, "RPC handler")
	wantFailure(t, SetTrailers(ctx, someTrailers), ErrInvalidArgument, "RPC handler")
}
