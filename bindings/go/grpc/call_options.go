package aspengrpc

import (
	"context"
	"fmt"
	"strings"
	"time"

	"aspen"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	protocodec "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

// A plan is a call as its context and its options describe it.
type plan struct {
	format
	service, target string
	needsServing    bool
	options         aspen.CallOptions
	subtype         string

	headers, trailers []*metadata.MD
	peers             []*peer.Peer
	address           Addr
	onFinish          []func(error)
}

// prepare also fills p if it fails, so that finish can report the error.
func (p *plan) prepare(ctx context.Context, conn *ClientConn, method string, options []grpc.CallOption) (err error) {
	client := &conn.options
	service, name, _ := strings.Cut(strings.TrimPrefix(method, "/"), "/")
	p.address = Addr(service)
	if client.Provider != "" {
		p.address = Addr(client.Provider)
	}
	p.sendBytesMax, p.receiveBytesMax = messageBytesMax, messageBytesMax
	p.options = aspen.CallOptions{
		FailFast: true, Routing: client.Routing, Provider: client.Provider, Tags: client.Tags, Where: client.Where,
		AttemptsMax: client.AttemptsMax, Backoff: client.Backoff,
		BreakerFailures: client.BreakerFailures, BreakerCooldown: client.BreakerCooldown,
	}
	for _, option := range options {
		if refusal := p.apply(option); err == nil {
			err = refusal
		}
	}
	if err != nil {
		return err
	}
	if service == "" || name == "" || strings.Contains(name, ".") {
		return status.Errorf(codes.Unimplemented, "the method %q is malformed; write it like /package.Service/Method", method)
	}
	if conn.open.Err() != nil {
		return status.Error(codes.Canceled, "the client connection is closed")
	}
	if err := conn.route(ctx, p, service, name); err != nil {
		return err
	}
	if p.codec == nil {
		if p.codec = codecNamed(p.subtype); p.codec == nil {
			return status.Errorf(codes.Internal, "no codec is registered for the content subtype %s", p.subtype)
		}
	}
	md, _ := metadata.FromOutgoingContext(ctx)
	if p.options.Headers, err = toHeaders(md, isRequestText); err == nil && p.subtype != "" && p.subtype != protocodec.Name {
		if p.options.Headers == nil {
			p.options.Headers = map[string]string{}
		}
		p.options.Headers["content-type"] = contentTypePrefix + p.subtype
	}
	return err
}

func (p *plan) apply(option grpc.CallOption) error {
	switch o := option.(type) {
	case grpc.StaticMethodCallOption, grpc.CompressorCallOption, grpc.MaxRetryRPCBufferSizeCallOption: // hints
	case grpc.HeaderCallOption:
		p.headers = append(p.headers, o.HeaderAddr)
	case grpc.TrailerCallOption:
		p.trailers = append(p.trailers, o.TrailerAddr)
	case grpc.PeerCallOption:
		p.peers = append(p.peers, o.PeerAddr)
	case grpc.OnFinishCallOption:
		p.onFinish = append(p.onFinish, o.OnFinish)
	case grpc.FailFastCallOption:
		p.options.FailFast = o.FailFast
	case grpc.MaxSendMsgSizeCallOption:
		p.sendBytesMax = o.MaxSendMsgSize
		return checkSizeLimit("grpc.MaxCallSendMsgSize", o.MaxSendMsgSize)
	case grpc.MaxRecvMsgSizeCallOption:
		p.receiveBytesMax = o.MaxRecvMsgSize
		return checkSizeLimit("grpc.MaxCallRecvMsgSize", o.MaxRecvMsgSize)
	case grpc.ContentSubtypeCallOption:
		p.subtype = o.ContentSubtype
	case grpc.ForceCodecCallOption:
		p.force(o.Codec, o.Codec.Name())
	case grpc.ForceCodecV2CallOption:
		p.force(codecV2{o.CodecV2}, o.CodecV2.Name())
	case grpc.CustomCodecCallOption:
		p.force(o.Codec, "")
	case grpc.PerRPCCredsCallOption:
		return refuse("grpc.PerRPCCredentials", "the node's ticket identifies the caller; send a token as metadata, from an interceptor")
	case grpc.AuthorityOverrideCallOption:
		return refuse("grpc.CallAuthority", "choose the server with Provider, Tags or Where of ClientOptions")
	default:
		// Other packages define options for their interceptors, and must embed grpc.EmptyCallOption for that.
		name := strings.TrimPrefix(fmt.Sprintf("%T", option), "*")
		if strings.HasPrefix(name, "grpc.") && name != "grpc.EmptyCallOption" && name != "grpc.acceptCompressorsCallOption" {
			return refuse(name, "remove it")
		}
	}
	return nil
}

func (p *plan) force(forced codec, name string) {
	p.codec = forced
	if p.subtype == "" {
		p.subtype = strings.ToLower(name)
	}
}

func refuse(option, remedy string) error {
	return status.Errorf(codes.InvalidArgument, "%s cannot be honoured over aspen: %s", option, remedy)
}

// finish gives the options what they have asked for, and returns the outcome of the call.
func (p *plan) finish(reply aspen.ReplyMetadata, err error) error {
	fill := func(targets []*metadata.MD, headers map[string]string) {
		for _, target := range targets {
			*target = toReplyMetadata(headers)
		}
	}
	fill(p.headers, reply.Headers)
	fill(p.trailers, reply.Trailers)
	for _, target := range p.peers {
		*target = peer.Peer{Addr: p.address}
	}
	for _, notify := range p.onFinish {
		notify(err)
	}
	return err
}

// unlimited is for a context without a deadline, to which aspen would give 10 s.
type unlimited struct{ context.Context }

// Deadline is further away than a time.Duration reaches, which aspen takes for no limit.
func (unlimited) Deadline() (time.Time, bool) { return time.Unix(1<<40, 0), true }

func withoutDefaultTimeout(ctx context.Context) context.Context {
	if _, limited := ctx.Deadline(); limited {
		return ctx
	}
	return unlimited{ctx}
}
