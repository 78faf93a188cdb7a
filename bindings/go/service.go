//go:build cgo

package aspen

import (
	"context"
	"errors"
	"fmt"
	"sort"
	"sync"
	"time"
)

const (
	// The engine limits the open calls. This also counts handlers that ignore the end of their call.
	methodGoroutinesMax = 8192
	serviceCloseGrace   = 5 * time.Second // kCloseGraceTime of core/rpc/limits.h
	overloadRetryDelay  = 5 * time.Millisecond
	untilCallEnds       = 365 * 24 * time.Hour // replaces the default timeout, which a slow reader would exceed
)

// A Handler answers the calls of one method. Unary and Streaming make one.
type Handler struct {
	run     func(ctx context.Context, request Body, send func(any) error) error
	streams bool
}

// Methods are the handlers of a service by method name.
type Methods map[string]Handler

// Unary makes a Handler with one reply. The request is decoded by Body.Decode; a []byte reply travels raw, anything
// else as JSON. The context has the caller's deadline and is cancelled when the call ends. An error or a panic reaches
// the caller as ErrRemote.
func Unary[Request, Reply any](handle func(ctx context.Context, request Request) (Reply, error)) Handler {
	if handle == nil {
		return Handler{}
	}
	handler := Streaming(func(ctx context.Context, request Request, send func(Reply) error) error {
		reply, err := handle(ctx, request)
		if err != nil {
			return err
		}
		return send(reply)
	})
	handler.streams = false
	return handler
}

// Streaming is like Unary for a method that replies in parts. Its send waits while the caller is behind, and fails once
// the call has ended.
func Streaming[Request, Part any](handle func(ctx context.Context, request Request, send func(Part) error) error) Handler {
	if handle == nil {
		return Handler{}
	}
	return Handler{streams: true, run: func(ctx context.Context, body Body, send func(any) error) error {
		var request Request
		if err := body.Decode(&request); err != nil {
			return err
		}
		return handle(ctx, request, func(part Part) error { return send(part) })
	}}
}

type callerKey struct{}

// Caller returns the caller's node id from a handler's context, and "" from any other context.
func Caller(ctx context.Context) string {
	id, _ := ctx.Value(callerKey{}).(string)
	return id
}

// A Service is a set of methods that this node provides.
type Service struct {
	name    string
	handle  *apiService
	methods Methods

	mu      sync.Mutex
	cancels map[uint64]context.CancelFunc // by call
	running map[string]int                // goroutines by method
}

// Serve provides a service until it or the node is closed; ctx applies only to announcing it. Each call runs in its own
// goroutine, up to 4,096 at once; further callers retry. Error: ErrAlreadyExists if this node serves name already.
func (n *Node) Serve(ctx context.Context, name string, methods Methods) (*Service, error) {
	s := &Service{name: name, methods: Methods{}, cancels: map[uint64]context.CancelFunc{}, running: map[string]int{}}
	var names []string
	for method, handler := range methods {
		if handler.run == nil {
			return nil, localError(ErrInvalidArgument,
				fmt.Sprintf("method %q has no handler; pass a function to Unary or Streaming", method))
		}
		s.methods[method] = handler
		names = append(names, method)
	}
	sort.Strings(names)
	var err error
	if s.handle, err = apiRpcServe(ctx, n, name, names); err != nil {
		return nil, err
	}
	go s.serve()
	return s, nil
}

// Name is the name that the service was announced with.
func (s *Service) Name() string { return s.name }

// Close withdraws the service without waiting. Running handlers have 5 s to answer. It may be called again.
func (s *Service) Close() { s.handle.close() }

func (s *Service) serve() {
	ctx, cancelAll := context.WithCancel(context.Background())
	defer cancelAll()
	receive("service "+s.name, s.handle, apiServiceNext, func(request apiRpcRequest) { s.dispatch(ctx, request) })
	s.Close()
	s.mu.Lock()
	busy := len(s.cancels) > 0
	s.mu.Unlock()
	if busy { // the engine reports no cancellations after a close
		select {
		case <-time.After(serviceCloseGrace):
		case <-s.handle.node.closed:
		}
	}
}

func (s *Service) dispatch(ctx context.Context, request apiRpcRequest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if request.kind == apiRequestKindCancel {
		if cancel := s.cancels[request.call]; cancel != nil {
			cancel()
		}
		return
	}
	if s.running[request.method] == methodGoroutinesMax {
		_ = apiServiceFail(s.handle, request.call, fmt.Sprintf(
			"error: %d handlers have not returned; they must return when their context is done", methodGoroutinesMax))
		return
	}
	s.running[request.method]++
	ctx, s.cancels[request.call] = handlerContext(ctx, request)
	go func() {
		defer s.forget(request)
		contain(func() error { return s.answer(ctx, request) }, func(message string) {
			// A call that has timed out must end with its deadline, not with the handler's reaction to it.
			if deadline, ok := ctx.Deadline(); !ok || time.Now().Before(deadline) {
				_ = apiServiceFail(s.handle, request.call, message) // fails only when the node is closed
			}
		})
	}()
}

func handlerContext(ctx context.Context, request apiRpcRequest) (context.Context, context.CancelFunc) {
	ctx = context.WithValue(ctx, callerKey{}, request.caller)
	if request.timeout == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, request.timeout)
}

func (s *Service) forget(request apiRpcRequest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cancels[request.call]()
	delete(s.cancels, request.call)
	s.running[request.method]--
}

func (s *Service) answer(ctx context.Context, request apiRpcRequest) error {
	handler := s.methods[request.method]
	unary := request.kind == apiRequestKindUnary
	if unary && handler.streams {
		return errors.New("the method streams its reply; make a streaming call")
	}
	err := handler.run(ctx, toBody(apiRpcBody{request.data, request.encoding}), func(value any) error {
		body, err := encodeBody(value)
		if err != nil {
			return err
		}
		if unary {
			return apiServiceReply(s.handle, request.call, body.data, body.encoding)
		}
		ctx, cancel := context.WithTimeout(ctx, untilCallEnds)
		defer cancel()
		return whenAdmitted(func() error { return apiServiceSend(ctx, s.handle, request.call, body.data, body.encoding) })
	})
	if err == nil {
		err = ctx.Err() // a stream that was cut short must not look complete
	}
	if err != nil || unary {
		return err
	}
	return apiServiceFinish(s.handle, request.call)
}

// whenAdmitted repeats attempt while the node has too many operations in flight: a burst of calls must not end a stream.
func whenAdmitted(attempt func() error) error {
	for {
		var failed *Error
		if err := attempt(); !errors.As(err, &failed) || failed.Code != ErrOverloaded || failed.Applied != AppliedNo {
			return err
		}
		time.Sleep(overloadRetryDelay)
	}
}
