package aspengrpc

import (
	"context"
	"slices"
	"sync"
	"time"

	"aspen"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// ClientOptions take the place of grpc.DialOption, whose values only package grpc can read.
type ClientOptions struct {
	// The first interceptor is the outermost. The *grpc.ClientConn that they get is closed, and has the target "aspen".
	UnaryInterceptors  []grpc.UnaryClientInterceptor
	StreamInterceptors []grpc.StreamClientInterceptor
	CallOptions        []grpc.CallOption // come before those of each call

	// Target names a service, as in "shop.Stock". Health checks and reflection then concern its servers, and a server that
	// is not serving gets no new calls.
	Target string

	// These choose the server, as in aspen.CallOptions. By default each call goes to the next one that has the service.
	Routing  aspen.Routing
	Provider string
	Tags     []string
	Where    string

	// These replace the retry policy of a service config, as in aspen.CallOptions.
	AttemptsMax, BreakerFailures uint32
	Backoff, BreakerCooldown     time.Duration
}

// A ClientConn carries the calls of generated clients.
//
// A call fails with InvalidArgument if it has an option that cannot be honoured: grpc.PerRPCCredentials,
// grpc.CallAuthority, or a size limit above 4 MiB. Compression is ignored.
type ClientConn struct {
	node    *aspen.Node
	options ClientOptions
	invoker grpc.UnaryInvoker
	opener  grpc.Streamer
	called  sync.Map        // the names of services
	open    context.Context // ends at Close
	close   context.CancelFunc
}

var _ grpc.ClientConnInterface = (*ClientConn)(nil)

// placeholder is for interceptors, which may ask their connection for its target. It never dials.
var placeholder = sync.OnceValue(func() *grpc.ClientConn {
	conn, err := grpc.NewClient("aspen", grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		panic(err) // its arguments are constants
	}
	_ = conn.Close() // fails only the second time
	return conn
})

// NewClient takes the place of grpc.NewClient.
func NewClient(node *aspen.Node, options ClientOptions) *ClientConn {
	c := &ClientConn{node: node, options: options}
	c.invoker, c.opener = c.invoke, c.openStream
	c.open, c.close = context.WithCancel(context.Background())
	for _, intercept := range slices.Backward(options.UnaryInterceptors) {
		next := c.invoker
		c.invoker = func(ctx context.Context, method string, request, reply any, _ *grpc.ClientConn, o ...grpc.CallOption) error {
			return intercept(ctx, method, request, reply, placeholder(), next, o...)
		}
	}
	for _, intercept := range slices.Backward(options.StreamInterceptors) {
		next := c.opener
		c.opener = func(ctx context.Context, shape *grpc.StreamDesc, _ *grpc.ClientConn, method string,
			o ...grpc.CallOption) (grpc.ClientStream, error) {
			return intercept(ctx, shape, placeholder(), method, next, o...)
		}
	}
	return c
}

// Close cancels the open streams, and refuses later calls. Running unary calls go on, and the node stays open.
func (c *ClientConn) Close() error {
	c.close()
	return nil
}

// Invoke makes a unary call.
func (c *ClientConn) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	return c.invoker(ctx, method, request, reply, nil, c.withDefaults(options)...)
}

// NewStream starts a streaming call. As in gRPC, read it until an error or cancel ctx, or it stays open.
func (c *ClientConn) NewStream(ctx context.Context, shape *grpc.StreamDesc, method string,
	options ...grpc.CallOption) (grpc.ClientStream, error) {
	return c.opener(ctx, shape, nil, method, c.withDefaults(options)...)
}

func (c *ClientConn) withDefaults(options []grpc.CallOption) []grpc.CallOption {
	if len(c.options.CallOptions) == 0 {
		return options
	}
	return slices.Concat(c.options.CallOptions, options)
}

func (c *ClientConn) invoke(ctx context.Context, method string, request, reply any, _ *grpc.ClientConn,
	options ...grpc.CallOption) error {
	var p plan
	err := p.prepare(ctx, c, method, options)
	if err == nil {
		err = c.exchange(ctx, &p, request, reply)
	}
	if p.options.Metadata == nil {
		return p.finish(aspen.ReplyMetadata{}, err)
	}
	return p.finish(*p.options.Metadata, err)
}

func (c *ClientConn) exchange(ctx context.Context, p *plan, request, reply any) error {
	data, err := p.encode(request)
	if err != nil {
		return err
	}
	if len(p.headers)+len(p.trailers) > 0 {
		p.options.Metadata = &aspen.ReplyMetadata{}
	}
	if p.needsServing {
		p.options = onlyIfServing(p.options)
	}
	if err := c.node.CallWith(withoutDefaultTimeout(ctx), p.target, data, &data, p.options); err != nil {
		return toStatusError(err)
	}
	return p.decode(data, reply)
}
