package aspengrpc

import (
	"context"
	"errors"
	"io"
	"sync"

	"aspen"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

// A clientStream is the caller's end of a streaming call. One goroutine may send while another receives.
type clientStream struct {
	plan
	node     *aspen.Node
	shape    *grpc.StreamDesc
	provider string          // a server that was serving
	ctx      context.Context // ends with the call, and ends it
	cancel   context.CancelFunc

	// A call with one request starts when that is sent. The fields below are set before started is closed.
	started chan struct{}
	refusal error // why no provider has the call
	send    func(context.Context, any) error
	endSend func(context.Context) error
	next    func(context.Context) (aspen.Body, error)

	sendClosed bool                // the sender's
	reply      aspen.ReplyMetadata // the receiver's

	once    sync.Once
	ended   chan struct{}
	outcome error // io.EOF or a status
	final   aspen.ReplyMetadata
}

func (c *ClientConn) openStream(ctx context.Context, shape *grpc.StreamDesc, _ *grpc.ClientConn, method string,
	options ...grpc.CallOption) (grpc.ClientStream, error) {
	s := &clientStream{node: c.node, shape: shape, started: make(chan struct{}), ended: make(chan struct{})}
	err := s.prepare(ctx, c, method, options)
	if err == nil && s.needsServing { // as in gRPC, retrying interceptors learn here that there is no server
		s.provider, err = c.findServing(ctx, &s.plan)
	}
	if err != nil {
		return nil, s.finish(aspen.ReplyMetadata{}, err)
	}
	s.options.Metadata = &s.reply
	s.ctx, s.cancel = context.WithCancel(peer.NewContext(ctx, &peer.Peer{Addr: s.address}))
	forget := context.AfterFunc(c.open, s.cancel)
	context.AfterFunc(s.ctx, func() {
		forget()
		_ = s.abort(toStatusError(s.ctx.Err()))
	})
	if shape.ClientStreams {
		if err := s.start(nil); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// start returns only the errors that gRPC has before it reaches a server. RecvMsg gets the others.
func (s *clientStream) start(request []byte) error {
	defer close(s.started)
	s.refusal = toStatusError(s.call(withoutDefaultTimeout(s.ctx), request))
	switch status.Code(s.refusal) {
	case codes.Unavailable, codes.Canceled, codes.DeadlineExceeded:
		return s.abort(s.refusal)
	}
	return nil
}

// call names the server for a streamed request, which cannot be declined.
func (s *clientStream) call(ctx context.Context, request []byte) error {
	if s.needsServing && !s.shape.ClientStreams {
		return s.callWith(ctx, request, onlyIfServing(s.options))
	}
	if s.provider != "" {
		pinned := s.options
		pinned.Provider, pinned.FailFast = s.provider, true
		if err := s.callWith(ctx, request, pinned); !errors.Is(err, aspen.ErrUnavailable) { // unless it has just stopped
			return err
		}
	}
	return s.callWith(ctx, request, s.options)
}

func (s *clientStream) callWith(ctx context.Context, request []byte, options aspen.CallOptions) error {
	switch {
	case !s.shape.ClientStreams:
		parts, err := s.node.CallStreamWith(ctx, s.target, request, options)
		if err == nil {
			s.next = parts.Next
		}
		return err
	case s.shape.ServerStreams:
		call, err := s.node.CallDuplex(ctx, s.target, options)
		if err == nil {
			s.send, s.endSend, s.next = call.Send, call.Finish, call.Next
		}
		return err
	}
	upload, err := s.node.CallClientStream(ctx, s.target, options)
	if err != nil {
		return err
	}
	s.send, s.endSend = upload.Send, upload.FinishRequest
	s.next = func(ctx context.Context) (body aspen.Body, err error) {
		s.next = func(context.Context) (aspen.Body, error) { return aspen.Body{}, io.EOF }
		err = upload.Reply(ctx, &body)
		return body, err
	}
	return nil
}

// end returns the call's outcome, which the first caller decides.
func (s *clientStream) end(reply aspen.ReplyMetadata, err error) error {
	s.once.Do(func() {
		s.final = reply
		if s.outcome = s.finish(reply, err); s.outcome == nil {
			s.outcome = io.EOF
		}
		close(s.ended)
		s.cancel()
	})
	return s.outcome
}

// abort is end for other goroutines than the receiver.
func (s *clientStream) abort(err error) error { return s.end(aspen.ReplyMetadata{}, err) }

// hasEnded waits until the call has started or ended.
func (s *clientStream) hasEnded() bool {
	select {
	case <-s.started:
	case <-s.ended:
	}
	select {
	case <-s.ended:
		return true
	default:
		return false
	}
}

func (s *clientStream) Context() context.Context { return s.ctx }

func (s *clientStream) SendMsg(message any) error {
	if s.sendClosed {
		return s.abort(status.Error(codes.Internal, "SendMsg was called after the end of the request"))
	}
	data, err := s.encode(message)
	if err != nil {
		return s.abort(err)
	}
	if !s.shape.ClientStreams {
		s.sendClosed = true
		return s.start(data)
	}
	if s.refusal != nil {
		return io.EOF
	}
	err = s.send(s.ctx, data)
	if err == nil {
		return nil
	}
	if errors.Is(err, aspen.ErrOverloaded) { // the call may be open still, and must not go on without the message
		return s.abort(toStatusError(err))
	}
	return io.EOF // RecvMsg has the status
}

func (s *clientStream) CloseSend() error {
	switch {
	case s.sendClosed:
	case !s.shape.ClientStreams:
		_ = s.abort(status.Error(codes.Internal, "the method takes one request, but none was sent"))
	case s.refusal == nil:
		_ = s.endSend(s.ctx) // RecvMsg has the status
	}
	s.sendClosed = true
	return nil
}

func (s *clientStream) RecvMsg(message any) error {
	if s.hasEnded() {
		return s.outcome
	}
	if s.refusal != nil {
		return s.abort(s.refusal)
	}
	body, err := s.next(s.ctx)
	switch {
	case err == io.EOF && s.shape.ServerStreams:
		return s.end(s.reply, nil)
	case err == io.EOF:
		err = status.Error(codes.Internal, "the method has one reply, but the server sent none")
	case err == nil:
		err = s.decode(body.Data, message)
	}
	if err != nil {
		return s.end(s.reply, toStatusError(err))
	}
	if s.shape.ServerStreams {
		return nil
	}
	return s.receiveEnd()
}

// receiveEnd reads the status that follows a single reply.
func (s *clientStream) receiveEnd() error {
	_, err := s.next(s.ctx)
	switch err {
	case nil:
		err = status.Error(codes.Internal, "the method has one reply, but the server sent more")
	case io.EOF:
		err = nil
	}
	if err = s.end(s.reply, toStatusError(err)); err != io.EOF {
		return err
	}
	return nil
}

func (s *clientStream) Header() (metadata.MD, error) {
	s.hasEnded()
	select {
	case <-s.started:
		headers, err := s.reply.WaitForHeaders(s.ctx)
		if failed, ok := errors.AsType[*aspen.Error](err); ok {
			if headers = failed.Headers(); headers == nil {
				return nil, nil // RecvMsg has the status
			}
		}
		return toReplyMetadata(headers), nil
	default:
		return nil, nil
	}
}

func (s *clientStream) Trailer() metadata.MD {
	select {
	case <-s.ended:
		return toReplyMetadata(s.final.Trailers)
	default:
		return nil
	}
}
