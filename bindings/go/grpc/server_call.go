package aspengrpc

import (
	"cmp"
	"context"
	"io"
	"log"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"aspen"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

// A serverCall is a handler's end of a call, and the grpc.ServerTransportStream behind grpc.SetHeader and the like.
type serverCall struct {
	format
	server *Server
	method string
	ctx    context.Context
	peer   peer.Peer

	mu              sync.Mutex
	header, trailer metadata.MD
	headerSent      bool
	failure         error // of the first message that failed; it ends the call whatever the handler returns
}

func (s *Server) unaryHandler(path string, method grpc.MethodDesc, handlers any) aspen.Handler {
	// Unlike aspen.Unary, this takes every shape of call.
	return aspen.ClientStreaming(func(ctx context.Context, receive func() ([]byte, error)) (reply []byte, err error) {
		err = s.run(ctx, path, func(call *serverCall) error {
			request, err := receiveOnly(receive)
			if err != nil {
				return err
			}
			message, err := method.Handler(handlers, call.ctx, func(into any) error { return call.decode(request, into) }, s.unary)
			if err == nil {
				reply, err = call.encode(message)
			}
			return err
		})
		return reply, err
	})
}

func (s *Server) streamHandler(path string, method grpc.StreamDesc, handlers any) aspen.Handler {
	handle := method.Handler
	for _, intercept := range slices.Backward(s.options.StreamInterceptors) {
		next := handle
		handle = func(handlers any, stream grpc.ServerStream) error {
			info := &grpc.StreamServerInfo{FullMethod: path, IsClientStream: method.ClientStreams, IsServerStream: method.ServerStreams}
			return intercept(handlers, stream, info, next)
		}
	}
	if method.ServerStreams {
		return aspen.Duplex(func(ctx context.Context, receive func() ([]byte, error), send func([]byte) error) error {
			return s.run(ctx, path, func(call *serverCall) error {
				return handle(handlers, &serverStream{serverCall: call, receive: receive, send: send, oneRequest: !method.ClientStreams})
			})
		})
	}
	// A single reply would end the call, so it waits for the handler's status and trailers.
	return aspen.ClientStreaming(func(ctx context.Context, receive func() ([]byte, error)) (reply []byte, err error) {
		replies := 0
		hold := func(data []byte) error {
			reply, replies = data, replies+1
			return nil
		}
		err = s.run(ctx, path, func(call *serverCall) error {
			err := handle(handlers, &serverStream{serverCall: call, receive: receive, send: hold, oneRequest: !method.ClientStreams})
			if err == nil && replies != 1 {
				return status.Errorf(codes.Internal, "the method has one reply, but its handler sent %d", replies)
			}
			return err
		})
		return reply, err
	})
}

// run gives a handler its context, and then sends the reply's metadata and returns the call's status.
func (s *Server) run(ctx context.Context, path string, handle func(*serverCall) error) error {
	s.handlers.RLock()
	defer s.handlers.RUnlock()
	if err := s.health.require(ctx, path[1:strings.LastIndexByte(path, '/')]); err != nil {
		return err
	}
	call := &serverCall{format: s.formatOf(ctx), server: s, method: path, peer: s.peerOf(ctx)}
	md, err := toMetadata(aspen.CallHeaders(ctx))
	call.ctx = grpc.NewContextWithServerTransportStream(peer.NewContext(metadata.NewIncomingContext(ctx, md), &call.peer), call)
	if s.stopped.Err() != nil { // the call has ended before its goroutine got here
		err = status.Error(codes.Unavailable, "the server has stopped")
	}
	if err == nil {
		err = handle(call)
	}
	return call.conclude(err)
}

func (s *Server) peerOf(ctx context.Context) peer.Peer {
	found := peer.Peer{Addr: Addr(aspen.Caller(ctx)), LocalAddr: Addr(s.node.ID())}
	if text, told := aspen.CallHeaders(ctx)[callerAddress]; told {
		address, _ := netip.ParseAddrPort(text) // the engine has written it
		found.Addr = net.TCPAddrFromAddrPort(address)
	}
	return found
}

// formatOf takes an unknown codec for protobuf, as gRPC does.
func (s *Server) formatOf(ctx context.Context) format {
	f := format{sendBytesMax: s.options.MaxSendMsgSize, receiveBytesMax: s.options.MaxRecvMsgSize}
	if s.options.Codec != nil {
		f.codec = codecV2{s.options.Codec}
	} else if f.codec = codecNamed(strings.TrimPrefix(aspen.CallHeaders(ctx)["content-type"], contentTypePrefix)); f.codec == nil {
		f.codec = codecNamed("")
	}
	return f
}

func receiveOnly(receive func() ([]byte, error)) ([]byte, error) {
	request, err := receive()
	if err == io.EOF {
		return nil, status.Error(codes.Internal, "the method takes one request, but the caller sent none")
	} else if err != nil {
		return nil, toStatusError(err)
	}
	if _, err = receive(); err == nil {
		return nil, status.Error(codes.Internal, "the method takes one request, but the caller sent more")
	} else if err != io.EOF {
		return nil, toStatusError(err)
	}
	return request, nil
}

func (c *serverCall) conclude(err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if unsent := c.flushHeader(); c.failure != nil || err == nil {
		err = cmp.Or(c.failure, unsent)
	}
	if err != nil {
		var details []byte
		if err, details = fromStatusError(err); details != nil {
			c.trailer = metadata.Join(c.trailer)
			c.trailer.Set(detailsKey, string(details))
		}
	}
	if trailers := c.toHeaders(c.trailer); len(trailers) > 0 {
		return cmp.Or(aspen.SetTrailers(c.ctx, trailers), err)
	}
	return err
}

// flushHeader sends what SetHeader has collected. Requires: c.mu is held.
func (c *serverCall) flushHeader() error {
	sent := c.headerSent
	if c.headerSent = true; sent || c.header == nil {
		return nil
	}
	return toStatusError(aspen.SendHeaders(c.ctx, c.toHeaders(c.header)))
}

// toHeaders leaves out invalid values, and details that do not fit, so that the call keeps its status.
func (c *serverCall) toHeaders(md metadata.MD) map[string]string {
	headers, err := toHeaders(md, isReplyText)
	if err != nil {
		c.warnOnce("invalid metadata", status.Convert(err).Message())
	}
	if _, detailed := headers[detailsKey]; detailed && !fits(headers) {
		delete(headers, detailsKey)
		c.warnOnce("the details of its status", "trailers hold at most 64 keys and 16 KiB")
	}
	return headers
}

func (c *serverCall) warnOnce(what, why string) {
	if _, warned := c.server.warned.LoadOrStore([2]string{c.method, what}, true); !warned {
		log.Printf("aspen: a reply of %s leaves out %s: %s", c.method, what, why)
	}
}

func (c *serverCall) Method() string { return c.method }

func (c *serverCall) SetHeader(md metadata.MD) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.headerSent {
		return status.Error(codes.Internal, "the header has been sent; set later metadata as the trailer")
	}
	c.header = metadata.Join(c.header, md)
	return nil
}

func (c *serverCall) SendHeader(md metadata.MD) error {
	if err := c.SetHeader(md); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.flushHeader()
}

func (c *serverCall) SetTrailer(md metadata.MD) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.trailer = metadata.Join(c.trailer, md)
	return nil
}

// fail keeps the first error that is not nil, and returns err.
func (c *serverCall) fail(err error) error {
	if err != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.failure = cmp.Or(c.failure, err)
	}
	return err
}

// A serverStream is the grpc.ServerStream of a streaming handler.
type serverStream struct {
	*serverCall
	receive    func() ([]byte, error)
	send       func([]byte) error
	oneRequest bool
	received   bool
}

func (s *serverStream) Context() context.Context { return s.ctx }

func (s *serverStream) SetTrailer(md metadata.MD) { _ = s.serverCall.SetTrailer(md) } // it never fails

func (s *serverStream) SendMsg(message any) error {
	data, err := s.encode(message)
	s.mu.Lock()
	err = cmp.Or(s.failure, err, s.flushHeader())
	s.mu.Unlock()
	if err == nil {
		err = toStatusError(s.send(data))
	}
	return s.fail(err)
}

func (s *serverStream) RecvMsg(message any) (err error) {
	var data []byte
	if s.oneRequest && !s.received {
		data, err = receiveOnly(s.receive)
	} else if data, err = s.receive(); err == io.EOF {
		return err
	}
	s.received = true
	if err == nil {
		err = s.decode(data, message)
	}
	return s.fail(toStatusError(err))
}
