//go:build cgo

package aspen

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
)

// A Handler answers the calls of one method. Unary, Streaming, ClientStreaming and Duplex make one.
type Handler struct {
	run            func(ctx context.Context, call *incomingCall) error
	check          func(request apiRpcBody) error
	streamsRequest bool
	streamsReply   bool
}

// refusal says why the handler must not start. As in the other languages, a bad request comes before a wrong shape of
// reply.
func (h Handler) refusal(call *incomingCall) error {
	if call.streamsRequest() && !h.streamsRequest {
		return localError(ErrBadRequest, "the method takes one request, not a stream")
	}
	wrongReply := h.streamsReply && !call.streamsReply()
	if !call.streamsRequest() && (h.streamsRequest || wrongReply) { // otherwise run checks it first
		if err := h.check(apiRpcBody{call.data, call.encoding}); err != nil {
			return err
		}
	}
	if wrongReply {
		return errors.New("the method streams its reply; make a streaming call")
	}
	return nil
}

// Methods are the handlers of a service by method name.
type Methods map[string]Handler

// A StatusError returned by a handler reaches the caller as ErrRemote with this Error.Status, 1 to 65535.
type StatusError struct {
	Status  uint16
	Message string
}

func (e *StatusError) Error() string { return e.Message }

// RetryElsewhere returns the error by which a handler that has had no effect moves its call to another provider. The call
// fails with ErrUnavailable if none takes it, if its request is streamed, or if its streamed reply has begun.
func RetryElsewhere(why string) error { return declined(why) }

type declined string

func (d declined) Error() string { return string(d) }

// Unary makes a Handler with one request and one reply. A []byte travels raw, anything else as JSON. A request that
// does not fit the type gets ErrBadRequest with the field's name; a field is required unless it is a pointer or tagged
// omitempty. The context has the caller's deadline and is cancelled when the call ends. An error or a panic reaches
// the caller as ErrRemote.
func Unary[Request, Reply any](handle func(ctx context.Context, request Request) (Reply, error)) Handler {
	if handle == nil {
		return Handler{}
	}
	run := func(ctx context.Context, call *incomingCall) error {
		request, err := decodeRequest[Request](apiRpcBody{call.data, call.encoding})
		if err != nil {
			return err
		}
		call.started = true
		reply, err := handle(ctx, request)
		if err != nil {
			return err
		}
		if raw, ok := any(reply).([]byte); ok { // send would move it to the heap
			return call.sendBody(ctx, apiRpcBody{raw, apiEncodingRaw})
		}
		return call.send(ctx, reply)
	}
	return Handler{run: run, check: checkRequest[Request]}
}

// Streaming is like Unary for a method that replies in parts. Its send waits while the caller is behind, and fails once
// the call has ended.
func Streaming[Request, Part any](handle func(ctx context.Context, request Request, send func(Part) error) error) Handler {
	if handle == nil {
		return Handler{}
	}
	run := func(ctx context.Context, call *incomingCall) error {
		request, err := decodeRequest[Request](apiRpcBody{call.data, call.encoding})
		if err != nil {
			return err
		}
		call.started = true
		return handle(ctx, request, func(part Part) error { return call.send(ctx, part) })
	}
	return Handler{run: run, check: checkRequest[Request], streamsReply: true}
}

// ClientStreaming is like Unary for a request that arrives in parts. Its receive returns io.EOF after the last part,
// and another error if the request was cut short. Call it from one goroutine at a time.
func ClientStreaming[Part, Reply any](handle func(ctx context.Context, receive func() (Part, error)) (Reply, error)) Handler {
	if handle == nil {
		return Handler{}
	}
	handler := Duplex(replyOnce(handle))
	handler.streamsReply = false
	return handler
}

// Duplex makes a Handler that receives as in ClientStreaming and sends as in Streaming.
func Duplex[In, Out any](handle func(ctx context.Context, receive func() (In, error), send func(Out) error) error) Handler {
	if handle == nil {
		return Handler{}
	}
	run := func(ctx context.Context, call *incomingCall) error {
		if !call.streamsRequest() {
			call.unread = []apiRpcBody{{call.data, call.encoding}}
		}
		receive := func() (part In, err error) {
			body, err := call.receive(ctx)
			if err != nil {
				return part, err
			}
			return decodeRequest[In](body)
		}
		call.started = true
		return handle(ctx, receive, func(part Out) error { return call.send(ctx, part) })
	}
	return Handler{run: run, check: checkRequest[In], streamsRequest: true, streamsReply: true}
}

func replyOnce[In, Out any](handle func(context.Context, In) (Out, error)) func(context.Context, In, func(Out) error) error {
	return func(ctx context.Context, request In, send func(Out) error) error {
		reply, err := handle(ctx, request)
		if err != nil {
			return err
		}
		return send(reply)
	}
}

func decodeRequest[T any](received apiRpcBody) (request T, err error) {
	if raw, ok := any(&request).(*[]byte); ok { // convertRequest would move it to the heap
		*raw = received.data
		return request, nil
	}
	return convertRequest[T](toBody(received))
}

func convertRequest[T any](body Body) (request T, err error) {
	switch any(&request).(type) {
	case *Body:
		err = body.Decode(&request)
		return request, err
	case *any:
		if !body.JSON {
			err = body.Decode(&request)
			return request, err
		}
	}
	if !body.JSON {
		return request, (&FieldError{Fault: "expected JSON, got raw bytes" + rawMessageRemedy((*T)(nil))}).badRequest()
	}
	return decodeTyped[T](body.Data)
}

func checkRequest[T any](received apiRpcBody) error {
	_, err := decodeRequest[T](received)
	return err
}

type incomingCall struct {
	apiRpcRequest
	service *apiService
	unread  []apiRpcBody
	started bool // the program's function has been entered
	context handlerContext
	begun   atomic.Bool // headers or a part of the reply have been sent

	holdsReply bool // then send stores a unary reply
	reply      apiRpcBody
}

func (c *incomingCall) streamsRequest() bool {
	return c.kind == apiRequestKindClientStream || c.kind == apiRequestKindDuplex
}

func (c *incomingCall) streamsReply() bool {
	return c.kind == apiRequestKindStream || c.kind == apiRequestKindDuplex
}

func (c *incomingCall) receive(ctx context.Context) (body apiRpcBody, err error) {
	if len(c.unread) == 0 && c.streamsRequest() {
		if c.unread, err = apiServiceReceive(ctx, c.service, c.call); err != nil {
			return body, err
		}
	}
	if len(c.unread) == 0 {
		return body, io.EOF
	}
	body, c.unread = c.unread[0], c.unread[1:]
	return body, nil
}

func (c *incomingCall) send(ctx context.Context, value any) error {
	body, err := encodeBody(value)
	if err != nil {
		return err
	}
	return c.sendBody(ctx, body)
}

func (c *incomingCall) sendBody(ctx context.Context, body apiRpcBody) error {
	if c.streamsReply() {
		c.begun.Store(true)
		return apiServiceSend(ctx, c.service, c.call, body.data, body.encoding)
	}
	if c.holdsReply {
		c.reply = body
		return nil
	}
	return apiServiceReply(c.service, c.call, body.data, body.encoding)
}

type incomingCallKey struct{}

func callOf(ctx context.Context) (*incomingCall, error) {
	if call, ok := ctx.Value(incomingCallKey{}).(*incomingCall); ok {
		return call, nil
	}
	return nil, localError(ErrInvalidArgument, "the context has no caller; pass that of an RPC handler")
}

func requestOf(ctx context.Context) apiRpcRequest {
	if call, ok := ctx.Value(incomingCallKey{}).(*incomingCall); ok {
		return call.apiRpcRequest
	}
	return apiRpcRequest{}
}

// Caller returns the caller's node id from a handler's context, and "" from any other context.
func Caller(ctx context.Context) string { return requestOf(ctx).caller }

// CallerPrefixes returns, from a handler's context, the prefixes on which the caller's ticket has a permission such as
// "kv-read". A permission for exactly one name ends with a zero byte. It fails once the call has ended.
func CallerPrefixes(ctx context.Context, permission string) ([]string, error) {
	call, err := callOf(ctx)
	if err != nil {
		return nil, err
	}
	allowed, err := apiServiceCallerPrefixes(ctx, call.service, call.call, permission)
	return convertAll(allowed, func(one apiAllowedPrefix) string { return string(one.prefix) }), err
}

// CallerAllows reports whether one of CallerPrefixes covers name.
func CallerAllows(ctx context.Context, permission, name string) (bool, error) {
	prefixes, err := CallerPrefixes(ctx, permission)
	if !strings.HasPrefix(permission, "kv-") {
		name += "\x00"
	}
	for _, prefix := range prefixes {
		if strings.HasPrefix(name, prefix) {
			return true, nil
		}
	}
	return false, err
}

// CallHeaders returns the call's headers from a handler's context; nil if there are none.
func CallHeaders(ctx context.Context) map[string]string { return requestOf(ctx).headers }

// IdempotencyKey returns the call's idempotency key from a handler's context; "" if there is none.
func IdempotencyKey(ctx context.Context) string { return requestOf(ctx).idempotencyKey }
