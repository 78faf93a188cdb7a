//go:build cgo

package aspen

import (
	"context"
	"errors"
	"sync/atomic"
)

// ReplyMetadata receives the headers and trailers of a reply, as CallOptions.Metadata. Use it for one call at a time.
// The goroutine that reads the reply fills it: a stream's Headers by its first part, and both fields at the end, also if
// the call fails.
type ReplyMetadata struct {
	Headers, Trailers map[string]string // nil if there are none

	stream *streamHeaders
}

// streamHeaders is what other goroutines than the reader may use.
type streamHeaders struct {
	handle *apiRpcStream
	kept   atomic.Pointer[map[string]string] // the engine forgets them when the stream closes
}

// WaitForHeaders waits until a streaming call has its headers, its first part or its end, and returns the headers. If
// the call fails first, it returns that error. It takes no part, and may run beside the goroutine that reads.
func (m *ReplyMetadata) WaitForHeaders(ctx context.Context) (map[string]string, error) {
	if m.stream == nil {
		return nil, localError(ErrInvalidArgument, "no streaming call has begun with this ReplyMetadata; start one first")
	}
	response, err := apiRpcStreamMetadata(ctx, m.stream.handle, false)
	if err == nil {
		m.stream.kept.Store(&response.headers)
	}
	if kept := m.stream.kept.Load(); kept != nil {
		return *kept, nil
	}
	return nil, err
}

// begin forgets an earlier call. It takes the new call's error, or nil. m may be nil.
func (m *ReplyMetadata) begin(err error) {
	if m != nil {
		*m = ReplyMetadata{}
		m.takeFrom(err)
	}
}

func (m *ReplyMetadata) takeFrom(err error) {
	var failed *Error
	if err != nil && errors.As(err, &failed) && failed.metadata != nil {
		m.Headers, m.Trailers = failed.Headers(), failed.Trailers()
	}
}

// follow returns a stream's fetch that also fills m.
func (m *ReplyMetadata) follow(handle *apiRpcStream,
	fetch func(context.Context) ([]Body, error)) func(context.Context) ([]Body, error) {
	stream, begun := &streamHeaders{handle: handle}, false
	m.stream = stream
	return func(ctx context.Context) ([]Body, error) {
		parts, err := fetch(ctx)
		if err != nil {
			m.takeFrom(err)
			if headers := m.Headers; headers != nil {
				stream.kept.Store(&headers)
			}
			return nil, err
		}
		ended := len(parts) == 0
		if begun && !ended {
			return parts, nil
		}
		response, err := apiRpcStreamMetadata(Detached(ctx), handle, ended) // does not wait; the end of ctx would lose the parts
		if err != nil {
			return nil, err
		}
		m.Headers, m.Trailers, begun = response.headers, response.trailers, true
		stream.kept.Store(&response.headers)
		return parts, nil
	}
}

func (n *Node) exchangeWithMetadata(ctx context.Context, target string, request apiRpcBody, o *CallOptions) (apiRpcBody, error) {
	response, err := apiRpcCallWithMetadata(ctx, n, target, request.data, request.encoding, o.withTrace(ctx), 0)
	*o.Metadata = ReplyMetadata{Headers: response.headers, Trailers: response.trailers}
	o.Metadata.takeFrom(err)
	return apiRpcBody{response.data, response.encoding}, err
}

// SendHeaders gives the reply its headers, from a handler's context. A streaming call gets them at once, and a unary call
// with its answer. Error: ErrInvalidArgument after earlier headers or a part.
func SendHeaders(ctx context.Context, headers map[string]string) error {
	call, err := callOf(ctx)
	if err != nil {
		return err
	}
	if call.begun.Swap(true) {
		return localError(ErrInvalidArgument, "a reply has headers once, before its first part; send the later ones as trailers")
	}
	if err = apiServiceSendHeaders(call.service, call.call, headers); err != nil {
		call.begun.Store(false)
	}
	return err
}

// SetTrailers replaces, from a handler's context, the trailers that the caller gets with the reply's end or the error.
func SetTrailers(ctx context.Context, trailers map[string]string) error {
	call, err := callOf(ctx)
	if err != nil {
		return err
	}
	return apiServiceSetTrailers(call.service, call.call, trailers)
}
