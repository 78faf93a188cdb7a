//go:build cgo

package aspen

import (
	"context"
	"errors"
	"io"
	"time"
)

// CallStream calls a method that replies in parts, and returns when a provider has accepted the call. The context
// governs the whole call; without a deadline only the wait for a provider is limited.
func (n *Node) CallStream(ctx context.Context, target string, request any) (*Stream[Body], error) {
	return n.CallStreamWith(ctx, target, request, CallOptions{})
}

// CallStreamWith is CallStream with options. Retries and the breaker apply until a provider accepts the call.
func (n *Node) CallStreamWith(ctx context.Context, target string, request any, o CallOptions) (*Stream[Body], error) {
	if !n.intercepts() {
		return n.callStream(ctx, target, request, o)
	}
	return interceptStream(ctx, n, OperationCallStream, target, o, func(ctx context.Context, o CallOptions) (*Stream[Body], error) {
		return n.callStream(ctx, target, request, o)
	})
}

func (n *Node) callStream(ctx context.Context, target string, request any, o CallOptions) (*Stream[Body], error) {
	body, err := encodeBody(request)
	if err != nil {
		return nil, err
	}
	handle, err := apiRpcCallStream(ctx, n, target, body.data, body.encoding, o.withTrace(ctx), time.Duration(timeout(ctx)))
	o.Metadata.begin(err)
	if err != nil {
		return nil, err
	}
	return replyStream(ctx, target, handle, o.Metadata), nil
}

func replyStream(ctx context.Context, target string, handle *apiRpcStream, metadata *ReplyMetadata) *Stream[Body] {
	fetch := func(ctx context.Context) ([]Body, error) {
		parts, err := apiRpcStreamNext(ctx, handle)
		return convertAll(parts, toBody), err
	}
	if metadata != nil {
		fetch = metadata.follow(handle, fetch)
	}
	return callStream(ctx, handle.node, target, fetch, handle.close)
}

// callStream is a stream that ends with the context of its call.
func callStream(ctx context.Context, node *Node, target string, fetch func(context.Context) ([]Body, error),
	release func()) *Stream[Body] {
	stream := newStream(fetch, release)
	stream.isCall, stream.cutFor = true, node.nodeState
	if ctx.Done() != nil {
		go func() {
			select {
			case <-ctx.Done():
				stream.closeWith(stream.failure(contextError(ctx, "during the call of "+target)), 0)
			case <-stream.closed:
			case <-node.closed:
			}
		}()
	}
	return stream
}

// A DuplexCall streams in both directions. One goroutine may send while another reads. Close it when done.
type DuplexCall struct {
	*Stream[Body]
	handle *apiRpcStream
	whole  context.Context // governs the call
}

// CallDuplex starts a call that streams in both directions. The context is as for CallStream.
func (n *Node) CallDuplex(ctx context.Context, target string, options CallOptions) (*DuplexCall, error) {
	return n.openCall(ctx, target, true, options)
}

func (n *Node) openCall(ctx context.Context, target string, duplex bool, o CallOptions) (call *DuplexCall, err error) {
	if !n.intercepts() {
		return n.openPlainCall(ctx, target, duplex, o)
	}
	kind := OperationCall
	if duplex {
		kind = OperationCallStream
	}
	_, err = interceptStream(ctx, n, kind, target, o, func(ctx context.Context, o CallOptions) (_ *Stream[Body], err error) {
		if call, err = n.openPlainCall(ctx, target, duplex, o); err != nil {
			return nil, err
		}
		return call.Stream, nil
	})
	return call, err
}

func (n *Node) openPlainCall(ctx context.Context, target string, duplex bool, o CallOptions) (*DuplexCall, error) {
	handle, err := apiRpcOpen(ctx, n, target, duplex, o.withTrace(ctx), time.Duration(timeout(ctx)))
	o.Metadata.begin(err)
	if err != nil {
		return nil, err
	}
	return &DuplexCall{replyStream(ctx, target, handle, o.Metadata), handle, ctx}, nil
}

// Send sends a part, waiting while the handler is 1 MiB behind. If ctx ends meanwhile, the part stays queued. Once the
// call has ended, Send returns its error, or ErrCancelled if the handler has finished.
func (c *DuplexCall) Send(ctx context.Context, part any) error {
	body, err := encodeBody(part)
	if err == nil {
		err = apiRpcStreamSend(ctx, c.handle, body.data, body.encoding)
	}
	if err != nil && c.isClosed() && c.end != io.EOF {
		return c.end
	}
	return c.failure(err)
}

// Finish ends the request. The rest of the reply can still be read.
func (c *DuplexCall) Finish(ctx context.Context) error {
	if c.whole.Err() != nil { // it closes the call in the background, and the request must not look complete before that
		c.closeWith(c.failure(contextError(c.whole, "before the end of the request")), 0)
	}
	if c.isClosed() && c.end != io.EOF {
		return c.end
	}
	return c.failure(apiRpcStreamFinish(ctx, c.handle))
}

// A ClientStream is a call with a streamed request and one reply. End it with Finish or Close.
type ClientStream struct {
	call          *DuplexCall
	wantsTrailers bool // they follow the reply
}

// CallClientStream starts a call whose request follows in parts. The context is as for CallStream.
func (n *Node) CallClientStream(ctx context.Context, target string, options CallOptions) (*ClientStream, error) {
	call, err := n.openCall(ctx, target, false, options)
	if err != nil {
		return nil, err
	}
	return &ClientStream{call, options.Metadata != nil}, nil
}

// Send is like DuplexCall.Send. If the handler has answered early, Finish still returns its reply.
func (s *ClientStream) Send(ctx context.Context, part any) error { return s.call.Send(ctx, part) }

// Finish ends the request, stores the result in reply as Node.Call does, and closes the call.
func (s *ClientStream) Finish(ctx context.Context, reply any) error {
	if err := s.FinishRequest(ctx); err != nil {
		s.Close()
		return err
	}
	return s.Reply(ctx, reply)
}

// FinishRequest is the first half of Finish, for a sender beside a goroutine that waits in Reply.
func (s *ClientStream) FinishRequest(ctx context.Context) error { return s.call.Finish(ctx) }

// Reply is the second half of Finish. Wait in it while another goroutine sends, to learn at once of an early answer or
// a failure although the source of the parts is waiting.
func (s *ClientStream) Reply(ctx context.Context, reply any) error {
	defer s.Close()
	body, err := s.call.Next(ctx)
	if errors.Is(err, io.EOF) {
		return s.call.failure(localError(ErrCancelled, "the call is closed"))
	}
	if err == nil && s.wantsTrailers {
		if _, err = s.call.Next(ctx); err == io.EOF {
			err = nil
		}
	}
	if err != nil || reply == nil {
		return err
	}
	return body.Decode(reply)
}

// Close cancels the call unless it has ended. It may be called again.
func (s *ClientStream) Close() { s.call.closeWith(io.EOF, 0) }
