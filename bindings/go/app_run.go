//go:build cgo

package aspen

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	stopHooksTime = 10 * time.Second
	reasonTime    = time.Second // a handler may end just before its node reports why
)

// An appRun is one run of an App, from its start hooks to its stop hooks.
type appRun struct {
	grace           time.Duration
	client          ClientOptions // of the node that it opens
	handlers        []appHandler
	onStart, onStop []func(context.Context) error

	wanted, patient    context.Context // until a stop, and until one cuts the grace period short
	requestStop, hurry context.CancelFunc

	node       *Node
	closesNode bool
	hooksRan   bool
	started    []startedHandler // a prefix of handlers
	failures   failureLog

	ended  chan struct{}
	reason error // why it did not start, or stopped by itself; read it after ended
}

func newAppRun(grace time.Duration, handlers []appHandler, onStart, onStop []func(context.Context) error) *appRun {
	r := &appRun{grace: grace, handlers: handlers, onStart: onStart, onStop: onStop, ended: make(chan struct{})}
	r.wanted, r.requestStop = context.WithCancel(context.Background())
	r.patient, r.hurry = context.WithCancel(context.Background())
	return r
}

func (r *appRun) isRunning() bool {
	if r == nil {
		return false
	}
	select {
	case <-r.ended:
		return false
	default:
		return true
	}
}

func (r *appRun) start(ctx context.Context, node *Node, use func(node *Node, given bool)) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-r.wanted.Done():
			cancel()
		case <-ctx.Done():
		}
	}()
	err = errInterrupted
	defer func() { // also after a hook's panic, or the app could never stop
		if err != nil {
			r.shutDown(err)
		} else {
			go func() { r.shutDown(r.watch()) }()
		}
	}()
	return r.startAll(ctx, node, use)
}

func (r *appRun) startAll(ctx context.Context, node *Node, use func(node *Node, given bool)) (err error) {
	if node == nil {
		if node, err = ConnectWith(ctx, "", r.client); err != nil {
			return err
		}
		r.closesNode = true
	}
	r.node = node
	use(node, !r.closesNode)
	for _, hook := range r.onStart {
		if err := hook(ctx); err != nil {
			return fmt.Errorf("%w; in a start hook", err)
		}
	}
	r.hooksRan = true
	for _, handler := range r.handlers {
		started, err := handler.start(ctx, node)
		if err != nil {
			return fmt.Errorf("%w; while starting %s", err, handler.title)
		}
		r.started = append(r.started, started)
	}
	return nil
}

// watch also ends when one handler stops by itself: serving the others would hide that from whoever restarts the process.
func (r *appRun) watch() (reason error) {
	watching, cancel := context.WithCancel(context.Background())
	defer cancel()
	lost, endings := make(chan error, 1), make(chan error, len(r.started))
	go func() { lost <- r.node.WaitRevoked(watching) }()
	for i := range r.started {
		go func(title string, handler startedHandler) {
			select {
			case <-handler.done:
				cause := "its node has stopped"
				if handler.cause != nil && handler.cause() != nil {
					cause = handler.cause().Error()
				}
				endings <- localError(ErrUnavailable, title+" takes no more work: "+cause)
			case <-watching.Done():
			}
		}(r.handlers[i].title, r.started[i])
	}
	select {
	case <-r.wanted.Done():
	case reason = <-lost:
	case reason = <-endings:
		select {
		case reason = <-lost:
		case <-time.After(reasonTime):
		}
	}
	if reason == nil || errors.Is(reason, ErrShutdown) {
		return nil
	}
	r.failures.report("the app", reason.Error())
	return reason
}

func (r *appRun) stop(ctx context.Context) {
	r.requestStop()
	select {
	case <-r.ended:
	case <-ctx.Done():
		r.hurry()
		<-r.ended
	}
}

func (r *appRun) shutDown(reason error) {
	defer close(r.ended)
	r.reason = reason
	r.drain()
	if r.hooksRan {
		r.runStopHooks()
	}
	if r.closesNode {
		if err := r.node.Close(context.Background()); err != nil {
			r.failures.report("closing the node", err.Error())
		}
	}
}

func (r *appRun) drain() {
	grace, cancel := context.WithTimeout(r.patient, r.grace)
	defer cancel()
	var draining sync.WaitGroup
	for i := range r.started {
		draining.Add(1)
		go func(title string, handler startedHandler) {
			defer draining.Done()
			if err := handler.drain(grace); err != nil && !errors.Is(err, ErrShutdown) {
				r.failures.report("the orderly stop of "+title, err.Error())
			}
		}(r.handlers[i].title, r.started[i])
	}
	draining.Wait()
}

func (r *appRun) runStopHooks() {
	ctx, cancel := context.WithTimeout(context.Background(), stopHooksTime)
	defer cancel()
	for i := len(r.onStop) - 1; i >= 0; i-- {
		containWithStack(func() error { return r.onStop[i](ctx) }, func(_, stack string) {
			r.failures.report("a stop hook of the app", stack)
		})
	}
}
