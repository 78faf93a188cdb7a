package aspengrpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"aspen"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
)

// aspen's limits.
const (
	graceMax   = time.Hour
	methodsMax = 256
)

// ServerOptions take the place of grpc.ServerOption, whose values only package grpc can read.
type ServerOptions struct {
	UnaryInterceptors  []grpc.UnaryServerInterceptor // the first is the outermost
	StreamInterceptors []grpc.StreamServerInterceptor
	MaxRecvMsgSize     int              // at most 4 MiB, which is the default
	MaxSendMsgSize     int              // likewise
	Codec              encoding.CodecV2 // for all calls; by default the registered one that the caller names

	ConcurrencyMax, QueueMax uint32 // of each service, as in aspen.ServeOptions
}

// A Server provides generated services on a node. A node serves each name once, also that of the health service.
// A handler's panic fails its call with Unknown, and does not end the program.
type Server struct {
	node    *aspen.Node
	options ServerOptions
	unary   grpc.UnaryServerInterceptor // nil without any
	health  ownHealth
	warned  sync.Map // the methods and faults that have been logged

	mu       sync.Mutex
	methods  map[string]aspen.Methods // by service
	info     map[string]grpc.ServiceInfo
	services []*aspen.Service
	started  bool
	stopping bool

	draining sync.Mutex      // a graceful drain must not lengthen the grace period after Stop has ended it
	patience context.Context // ends at Stop
	hurry    context.CancelFunc
	stopped  context.Context // ends when Stop or GracefulStop returns
	markStop context.CancelFunc
	handlers sync.RWMutex // each running handler holds it for reading
}

var _ grpc.ServiceRegistrar = (*Server)(nil)

// NewServer takes the place of grpc.NewServer.
func NewServer(node *aspen.Node, options ServerOptions) *Server {
	s := &Server{node: node, options: options, methods: map[string]aspen.Methods{}, info: map[string]grpc.ServiceInfo{}}
	s.options.MaxRecvMsgSize = cmp.Or(options.MaxRecvMsgSize, messageBytesMax)
	s.options.MaxSendMsgSize = cmp.Or(options.MaxSendMsgSize, messageBytesMax)
	s.patience, s.hurry = context.WithCancel(context.Background())
	s.stopped, s.markStop = context.WithCancel(context.Background())
	for _, outer := range slices.Backward(options.UnaryInterceptors) {
		s.unary = around(outer, s.unary)
	}
	return s
}

func around(outer, inner grpc.UnaryServerInterceptor) grpc.UnaryServerInterceptor {
	if inner == nil {
		return outer
	}
	return func(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		return outer(ctx, request, info, func(ctx context.Context, request any) (any, error) {
			return inner(ctx, request, info, handle)
		})
	}
}

// RegisterService is for generated code. It panics after Start, for a second service of one name, and if the handlers
// lack a method.
func (s *Server) RegisterService(service *grpc.ServiceDesc, handlers any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	name := service.ServiceName
	if s.started || s.methods[name] != nil {
		panic(fmt.Sprintf("aspengrpc: register %s once, and before Start or Serve", name))
	}
	if handlers != nil && !reflect.TypeOf(handlers).Implements(reflect.TypeOf(service.HandlerType).Elem()) {
		panic(fmt.Sprintf("aspengrpc: %T does not implement %s", handlers, name))
	}
	methods, info := aspen.Methods{}, grpc.ServiceInfo{Metadata: service.Metadata}
	for _, method := range service.Methods {
		methods[method.MethodName] = s.unaryHandler("/"+name+"/"+method.MethodName, method, handlers)
		info.Methods = append(info.Methods, grpc.MethodInfo{Name: method.MethodName})
		if name == healthService && method.MethodName == "Check" {
			s.health.check, s.health.handlers = method.Handler, handlers
		}
	}
	for _, method := range service.Streams {
		methods[method.StreamName] = s.streamHandler("/"+name+"/"+method.StreamName, method, handlers)
		info.Methods = append(info.Methods,
			grpc.MethodInfo{Name: method.StreamName, IsClientStream: method.ClientStreams, IsServerStream: method.ServerStreams})
	}
	s.methods[name], s.info[name] = methods, info
}

// GetServiceInfo describes the registered services, as package reflection needs it.
func (s *Server) GetServiceInfo() map[string]grpc.ServiceInfo {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.info)
}

// Start announces the services, all or none, and returns once calls can reach them. It may be called again.
// Errors: grpc.ErrServerStopped, a size limit above 4 MiB, and those of aspen.Node.Serve.
func (s *Server) Start(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping {
		return grpc.ErrServerStopped
	}
	err := cmp.Or(checkSizeLimit("MaxRecvMsgSize", s.options.MaxRecvMsgSize), checkSizeLimit("MaxSendMsgSize", s.options.MaxSendMsgSize))
	if err != nil || s.started {
		return err
	}
	options := aspen.ServeOptions{ConcurrencyMax: s.options.ConcurrencyMax, QueueMax: s.options.QueueMax, TellsAddress: true}
	var services []*aspen.Service
	for _, standard := range []bool{false, true} { // so that the mesh never shows the standard services without the others
		for name := range s.methods {
			if isStandard(name) != standard {
				continue
			}
			service, err := s.node.ServeWith(ctx, name, s.announced(name), options)
			if standard && len(services) > 0 && errors.Is(err, aspen.ErrPermissionDenied) {
				continue // a client with a target reaches it all the same
			}
			if err != nil {
				drain(context.Background(), services, 0)
				return err
			}
			services = append(services, service)
		}
	}
	s.services, s.started = services, true
	return nil
}

// announced adds what a client with a target calls to the methods of a service.
func (s *Server) announced(service string) aspen.Methods {
	all := maps.Clone(s.methods[service])
	all[readyMethod] = aspen.Unary(func(ctx context.Context, _ []byte) ([]byte, error) {
		return []byte(s.node.ID()), s.health.require(ctx, service)
	})
	for name, methods := range s.methods {
		for method, handler := range methods {
			if isStandard(name) {
				all[aliasOf(name, method)] = handler
			}
		}
	}
	if isStandard(service) || len(all) > methodsMax {
		return s.methods[service]
	}
	return all
}

// Serve is Start, and then waits. It returns nil once Stop or GracefulStop has finished, and an error if the node closes
// before that.
func (s *Server) Serve() error {
	if err := s.Start(context.Background()); err != nil {
		return err
	}
	for _, service := range s.services {
		<-service.Done()
	}
	s.mu.Lock()
	lost := !s.stopping && len(s.services) > 0
	s.mu.Unlock()
	if lost {
		return errors.New("aspengrpc: the node has closed; stop the server first")
	}
	<-s.stopped.Done()
	return nil
}

// Stop withdraws the services and cancels their calls, which fail with Unavailable. It also ends a GracefulStop.
func (s *Server) Stop() {
	s.hurry()
	s.stop(context.Background(), 0)
	s.markStop()
}

// GracefulStop withdraws the services, and waits until their handlers have returned. After an hour it cancels their calls.
func (s *Server) GracefulStop() {
	s.stop(s.patience, graceMax)
	s.handlers.Lock()
	defer s.handlers.Unlock()
	s.markStop()
}

func (s *Server) stop(ctx context.Context, grace time.Duration) {
	s.mu.Lock()
	s.stopping = true
	services := s.services
	s.mu.Unlock()
	s.draining.Lock()
	defer s.draining.Unlock()
	drain(withoutDefaultTimeout(ctx), services, grace)
}

func drain(ctx context.Context, services []*aspen.Service, grace time.Duration) {
	var drains sync.WaitGroup
	for _, service := range slices.Backward(services) {
		service.Close()                                           // in this order
		drains.Go(func() { _ = service.DrainWithin(ctx, grace) }) // fails only at Stop, or if the node has closed
	}
	drains.Wait()
}
