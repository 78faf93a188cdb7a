package aspen

import (
	"context"
	"io"
	"runtime"
	"testing"
	"time"
)

// elsewhere runs action on another goroutine, and waits for it.
func elsewhere(action func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		action()
	}()
	<-done
}

// firstRowOnly sends one part, and then waits for the end of its call.
var firstRowOnly = Streaming(func(ctx context.Context, _ any, send func(int) error) error {
	if err := send(1); err != nil {
		return err
	}
	<-ctx.Done()
	return send(2)
})

func TestACancelledStreamDoesNotLookComplete(t *testing.T) {
	everywhere(t, func(t *testing.T, server, caller *Node) {
		ctx := background(t)
		must(server.Serve(ctx, "export", Methods{"rows": firstRowOnly, "one": echo}))
		begun := func() *Stream[Body] {
			stream := must(caller.CallStream(ctx, "export.rows", nil))
			must(stream.Next(ctx))
			return stream
		}

		stream := begun()
		elsewhere(stream.Close) // between two reads
		wantEqual(t, wantCode(t, errorOf(stream.Next(ctx)), ErrCancelled).Applied, AppliedMaybe)
		stream.Close()
		wantCode(t, errorOf(stream.Next(ctx)), ErrCancelled)

		waiting, outcome := begun(), make(chan error)
		go waiting.All(ctx)(func(_ Body, err error) bool {
			outcome <- err
			return true
		})
		until(t, "the read", func() bool { return len(waiting.reading) == 1 })
		waiting.Close()
		wantCode(t, <-outcome, ErrCancelled)

		stream = must(caller.CallStream(ctx, "export.one", nil))
		must(stream.Next(ctx))
		wantEqual(t, errorOf(stream.Next(ctx)), io.EOF)
		elsewhere(stream.Close)
		wantEqual(t, errorOf(stream.Next(ctx)), io.EOF)
	})
}

func TestAReaderThatClosesItsStreamEndsQuietlyOnAnyThread(t *testing.T) {
	ctx, node := background(t), embedded(t)
	must(node.Serve(ctx, "export", Methods{"rows": firstRowOnly}))
	stream, parts := must(node.CallStream(ctx, "export.rows", nil)), 0
	stream.All(ctx)(func(_ Body, err error) bool {
		wantEqual(t, err, nil)
		parts++
		stream.Close()
		elsewhere(runtime.LockOSThread) // ends the thread that it gets, which is usually this one
		return true
	})
	wantEqual(t, parts, 1)
}

func TestAbandonedStreamsGiveUpTheirPlaces(t *testing.T) {
	ctx, node := background(t), embedded(t)
	watch := Streaming(func(ctx context.Context, _ any, send func(string) error) error {
		events, err := node.Subscribe(ctx, "orders/quiet")
		if err != nil {
			return err
		}
		defer events.Close()
		if err := send("current state"); err != nil {
			return err
		}
		return errorOf(events.Next(ctx))
	})
	for name, options := range map[string]ServeOptions{"open": {}, "limited": {ConcurrencyMax: 2, QueueMax: 8}} {
		service := must(node.ServeWith(ctx, name, Methods{"watch": watch}, options))
		for order := 0; order < 300; order++ {
			stream := must(node.CallStream(ctx, name+".watch", order))
			must(stream.Next(ctx))
			stream.Close()
		}
		until(t, "the handlers to return", func() bool {
			service.mu.Lock()
			defer service.mu.Unlock()
			return service.running["watch"] == 0
		})
	}
}

func TestAnUploadEndsWhileItsSourceWaits(t *testing.T) {
	everywhere(t, func(t *testing.T, server, caller *Node) {
		ctx, reads := background(t), make(chan error, 1)
		must(server.Serve(ctx, "s", Methods{
			"early": ClientStreaming(func(_ context.Context, receive func() (int, error)) (int, error) { return receive() }),
			"wait": ClientStreaming(func(_ context.Context, receive func() (int, error)) (int, error) {
				reads <- nil
				reads <- errorOf(receive())
				return 0, nil
			}),
		}))
		upload, reply := must(caller.CallClientStream(ctx, "s.early", CallOptions{})), 0
		wantEqual(t, upload.Send(ctx, 7), nil)
		wantEqual(t, upload.Reply(ctx, &reply), nil)
		wantEqual(t, reply, 7)

		cancellable, cancel := context.WithCancel(ctx)
		upload = must(caller.CallClientStream(cancellable, "s.wait", CallOptions{}))
		<-reads
		cancel()
		wantCode(t, upload.Finish(ctx, nil), ErrCancelled)
		wantCode(t, <-reads, ErrCancelled)
	})
}

func TestACallFailsFastOrMovesElsewhere(t *testing.T) {
	ctx, fast := background(t), CallOptions{FailFast: true}
	a, b := memberAndClient(t)
	wantCode(t, b.CallWith(ctx, "absent.m", nil, nil, fast), ErrUnavailable)
	wantCode(t, errorOf(b.CallStreamWith(ctx, "absent.m", nil, fast)), ErrUnavailable)
	wantCode(t, errorOf(b.CallDuplex(ctx, "absent.m", fast)), ErrUnavailable)
	wantCode(t, errorOf(b.CallClientStream(ctx, "absent.m", fast)), ErrUnavailable)
	wantCode(t, errorOf(b.CallAll(ctx, "absent.m", nil, NeedAll, fast)), ErrUnavailable)

	must(a.Serve(ctx, "s", Methods{"m": Unary(func(context.Context, any) (any, error) { return nil, RetryElsewhere("not here") })}))
	failed := wantCode(t, a.Call(ctx, "s.m", nil, nil), ErrUnavailable)
	wantEqual(t, []any{failed.RemoteMessage, failed.Applied}, []any{"not here", AppliedNo})
	must(b.Serve(ctx, "s", Methods{"m": echo}))
	for i := 0; i < 4; i++ {
		wantEqual(t, must(CallAs[int](ctx, b, "s.m", i)), i)
	}
}

func TestANestedFailureIsTheHandlersOwn(t *testing.T) {
	ctx, node := background(t), embedded(t)
	must(node.Serve(ctx, "s", Methods{
		"number":  Unary(func(_ context.Context, n int) (int, error) { return n, nil }),
		"request": Unary(func(ctx context.Context, _ any) (int, error) { return CallAs[int](ctx, node, "s.number", "x") }),
		"reply":   Unary(func(ctx context.Context, _ any) (string, error) { return CallAs[string](ctx, node, "s.number", 1) }),
		"absent": Unary(func(ctx context.Context, _ any) (int, error) {
			return CallAs[int](ctx, node, "absent.m", 1, CallOptions{FailFast: true})
		}),
		"own": Unary(func(_ context.Context, request Body) (int, error) { return BodyAs[int](request) }),
	}))
	for _, method := range []string{"request", "reply", "absent"} {
		wantCode(t, node.Call(ctx, "s."+method, nil, nil), ErrRemote)
	}
	wantCode(t, node.Call(ctx, "s.own", "x", nil), ErrBadRequest)
}

func TestADrainLetsCallsRunUntilItsDeadline(t *testing.T) {
	ctx, node, started, outcome := background(t), embedded(t), make(chan struct{}), make(chan error)
	service := must(node.Serve(ctx, "s", Methods{"slow": Unary(func(ctx context.Context, _ any) (any, error) {
		close(started)
		select {
		case <-ctx.Done():
		case <-time.After(5500 * time.Millisecond): // beyond the default grace period
		}
		return nil, ctx.Err()
	})}))
	go func() { outcome <- node.Call(ctx, "s.slow", nil, nil) }()
	<-started
	wantEqual(t, service.Drain(ctx), nil)
	wantEqual(t, <-outcome, nil)
	<-service.Done()
}

func TestAMalformedTraceparentFailsNoCall(t *testing.T) {
	ctx, node := background(t), embedded(t)
	must(node.Serve(ctx, "s", Methods{
		"outer": Unary(func(ctx context.Context, _ any) (int, error) { return CallAs[int](ctx, node, "s.inner", nil) }),
		"inner": Unary(func(ctx context.Context, _ any) (int, error) { return len(CallHeaders(ctx)), nil }),
	}))
	var rows struct {
		Traceparents []struct {
			Text string
			Kept bool
		}
	}
	fixture(t, "rpc.json", &rows)
	wantEqual(t, len(rows.Traceparents) > 0, true)
	for _, row := range rows.Traceparents {
		options := CallOptions{Headers: map[string]string{"traceparent": row.Text, "tracestate": "a=b"}}
		wantEqual(t, must(CallAs[int](ctx, node, "s.outer", nil, options)), map[bool]int{true: 2}[row.Kept])
	}
}
