//go:build cgo

package aspen

import (
	"context"
	"errors"
	"fmt"
	"sort"
	"sync"
	"sync/atomic"
	"time"
)

// The engine limits the open calls. This also counts handlers that ignore the end of their call.
const (
	methodGoroutinesMax = 8192
	streamGoroutinesMax = 65_536
)

const idleGoroutinesMax = 128 // of one service

// ServeOptions are the options of a service.
type ServeOptions struct {
	ConcurrencyMax uint32        // how many handlers run at once; 0: no shedding
	QueueMax       uint32        // how many further calls wait; the rest are shed with ErrOverloaded
	Grace          time.Duration // for running calls after a close: by default 5 s, or 2 s when the node closes
	SendStacks     bool          // a panic's stack or an error's causes go to the caller, as well as to package log
	TellsAddress   bool          // for aspen/grpc: see the rule grpc_peers
}

// A Service is a set of methods that this node provides.
type Service struct {
	name    string
	handle  *apiService
	methods Methods
	next    chan *incomingCall // to an idle goroutine
	idle    atomic.Int32
	done    chan struct{}

	sendStacks bool
	failures   failureLog

	mu      sync.Mutex
	calls   map[uint64]*incomingCall
	running map[string]int // goroutines by method
}

// Serve provides a service until it or the node is closed; ctx applies only to announcing it. Each call runs in its own
// goroutine, up to 4,096 unary ones at once; further callers retry. Error: ErrAlreadyExists if this node serves name already.
func (n *Node) Serve(ctx context.Context, name string, methods Methods) (*Service, error) {
	return n.ServeWith(ctx, name, methods, ServeOptions{})
}

// ServeWith is Serve with options.
func (n *Node) ServeWith(ctx context.Context, name string, methods Methods, o ServeOptions) (*Service, error) {
	s := &Service{name: name, methods: Methods{}, calls: map[uint64]*incomingCall{}, running: map[string]int{}}
	s.next, s.done, s.sendStacks = make(chan *incomingCall), make(chan struct{}), o.SendStacks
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
	if s.handle, err = apiRpcServe(ctx, n, name, names, o.ConcurrencyMax, o.QueueMax, o.Grace, o.TellsAddress); err != nil {
		return nil, err
	}
	n.hasServed.Store(true)
	go s.serve()
	return s, nil
}

// Name is the name that the service was announced with.
func (s *Service) Name() string { return s.name }

// Close withdraws the service without waiting. Running handlers have the grace period to answer. It may be called again.
func (s *Service) Close() { s.handle.close() }

// Done is closed once the service or its node is closed and its calls have ended. Their handlers may still be running.
func (s *Service) Done() <-chan struct{} { return s.done }

// Drain closes the service, and waits until its running calls have ended or the grace period is over. Unless the program
// has chosen a grace period, they have until the deadline of ctx, if that is later.
func (s *Service) Drain(ctx context.Context) error { return apiServiceDrain(ctx, s.handle) }

// DrainWithin is Drain with a grace period that counts from now and replaces an earlier one. 0 ends the calls at once.
func (s *Service) DrainWithin(ctx context.Context, grace time.Duration) error {
	if grace <= 0 {
		grace = 1
	}
	return apiServiceDrainWithin(ctx, s.handle, grace)
}

func (s *Service) serve() {
	defer close(s.done)
	ctx, cancelAll := context.WithCancel(context.Background())
	defer cancelAll()
	defer close(s.next)
	receive("service "+s.name, s.handle, apiServiceNext, func(request apiRpcRequest) { s.dispatch(ctx, request) })
	s.Close()
}

func (s *Service) dispatch(ctx context.Context, request apiRpcRequest) {
	call := s.admit(ctx, request)
	if call == nil {
		return
	}
	select { // without the lock, because waking a thread takes longer than a short handler
	case s.next <- call:
	default:
		go s.work(call)
	}
}

// admit returns the call to run; nil for a cancellation or a refusal.
func (s *Service) admit(ctx context.Context, request apiRpcRequest) *incomingCall {
	s.mu.Lock()
	defer s.mu.Unlock()
	if request.kind == apiRequestKindCancel {
		if call := s.calls[request.call]; call != nil {
			call.context.interrupt()
		}
		return nil
	}
	running := s.running[request.method]
	if running >= streamGoroutinesMax || (running >= methodGoroutinesMax && request.kind == apiRequestKindUnary) {
		_ = apiServiceFail(s.handle, request.call, fmt.Sprintf(
			"error: %d handlers have not returned; they must return when their context is done", running))
		return nil
	}
	s.running[request.method]++
	call := &incomingCall{apiRpcRequest: request, service: s.handle}
	call.context.parent, call.context.call = ctx, call
	call.context.origin.handler = request.handler
	if call.timeout != 0 {
		call.context.deadline = time.Now().Add(call.timeout)
	}
	s.calls[call.call] = call
	return call
}

// work answers call, and then waits for more: growing a new goroutine's stack costs as much as the rest of a call.
func (s *Service) work(call *incomingCall) {
	for call != nil {
		s.run(call)
		call = nil
		if s.idle.Add(1) <= idleGoroutinesMax {
			call = <-s.next
		}
		s.idle.Add(-1)
	}
}

func (s *Service) run(call *incomingCall) {
	defer s.forget(call)
	var err error
	containWithStack(func() error {
		err = s.reportTyped(call, s.answer(&call.context, call))
		return err
	}, func(message, stack string) {
		ended := call.context.Err() != nil && (err == call.context.Err() || errors.Is(err, context.Canceled))
		if !ended && !errors.Is(err, ErrCancelled) && !errors.Is(err, ErrShutdown) {
			s.failures.report(s.name+"."+call.method, stack)
		}
		if !s.sendStacks {
			stack = ""
		}
		_ = apiServiceFailWithStack(s.handle, call.call, message, stack) // fails only when the node is closed
	})
}

func (s *Service) forget(call *incomingCall) {
	call.context.end()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.calls, call.call)
	s.running[call.method]--
}

func (s *Service) invoke(ctx context.Context, call *incomingCall) error {
	handler := s.methods[call.method]
	if err := handler.refusal(call); err != nil {
		return err
	}
	return handler.run(ctx, call)
}

func (s *Service) answer(ctx context.Context, call *incomingCall) (err error) {
	if s.handle.node.intercepts() {
		err = s.handleIntercepted(ctx, call)
	} else {
		err = s.invoke(ctx, call)
	}
	if err != nil || !call.streamsReply() {
		return err
	}
	if err := ctx.Err(); err != nil { // a stream that was cut short must not look complete
		return err
	}
	return apiServiceFinish(s.handle, call.call)
}

// reportTyped answers with err if it is a decline, a status or a bad request, and otherwise returns it.
func (s *Service) reportTyped(call *incomingCall, err error) error {
	if err == nil {
		return nil
	}
	var status *StatusError
	var failed *Error
	var field *FieldError
	var why declined
	switch {
	case errors.As(err, &why):
		return apiServiceDecline(s.handle, call.call, err.Error())
	case errors.As(err, &status):
		return apiServiceFailWithStatus(s.handle, call.call, uint32(status.Status), err.Error())
	case errors.As(err, &failed) && failed.Code == ErrBadRequest && !failed.nested:
		return apiServiceReject(s.handle, call.call, failed.Message, call.started)
	case failed == nil && errors.As(err, &field): // not a value that cannot be encoded, which is the handler's fault
		return apiServiceReject(s.handle, call.call, field.Error(), call.started)
	}
	return err
}
