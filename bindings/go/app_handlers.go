//go:build cgo

package aspen

import (
	"context"
	"errors"
	"io"
	"time"
)

const serviceGraceMax = time.Hour

// An appHandler is something that an App has declared.
type appHandler struct {
	title string // such as "job resize"
	start startHandler
}

type startHandler func(context.Context, *Node) (startedHandler, error)

type startedHandler struct {
	done  <-chan struct{} // closed when it takes no more work; nil if that happens only with its node
	cause func() error    // why, once done is closed; may be nil
	// drain stops taking work at once, waits until the grace period ends at most, and hands back the rest.
	drain func(grace context.Context) error
}

func working(worker *Worker, err error) (startedHandler, error) {
	if err != nil {
		return startedHandler{}, err
	}
	return startedHandler{done: worker.Done(), drain: func(grace context.Context) error {
		_, err := worker.Drain(grace)
		return err
	}}, nil
}

func hosting(closeHost func(), done <-chan struct{}) startedHandler {
	return startedHandler{done: done, drain: func(grace context.Context) error {
		closeHost()
		select {
		case <-done:
		case <-grace.Done():
		}
		return nil
	}}
}

func serving(name string, methods Methods, options ServeOptions) startHandler {
	limit := options.Grace
	if limit == 0 {
		limit = serviceGraceMax
	}
	return func(ctx context.Context, node *Node) (startedHandler, error) {
		service, err := node.ServeWith(ctx, name, methods, options)
		return startedHandler{drain: func(grace context.Context) error {
			if service.DrainWithin(grace, limit) == nil {
				return nil
			}
			return service.DrainWithin(context.Background(), 0)
		}}, err
	}
}

// TypedItem makes a handler for App.Consumer or Queue.Work that gets the item's data as Decode returns it. An item that
// does not fit T becomes a dead letter without further attempts.
func TypedItem[T any](
	handle func(ctx context.Context, item *QueueItem, value T) error,
) func(context.Context, *QueueItem) error {
	if handle == nil {
		return nil
	}
	return func(ctx context.Context, item *QueueItem) error {
		value, err := Decode[T](item.Data)
		if err != nil {
			return err
		}
		return handle(ctx, item, value)
	}
}

// A MessageHandler is the handler of App.Subscriber. OnMessage and OnValue make one.
type MessageHandler struct {
	start func(ctx context.Context, node *Node, pattern string, o SubscribeOptions) (startedHandler, error)
}

// OnMessage makes a MessageHandler for messages as they are. Its context ends with the grace period.
func OnMessage(handle func(ctx context.Context, message Message) error) MessageHandler {
	if handle == nil {
		return MessageHandler{}
	}
	return MessageHandler{func(ctx context.Context, node *Node, pattern string, o SubscribeOptions) (startedHandler, error) {
		subscription, err := node.Subscribe(ctx, pattern, o)
		if err != nil {
			return startedHandler{}, err
		}
		onFailure := subscription.onFailure(pattern, o)
		failed := func(Message) { onFailure(false) }
		return listen(pattern, subscription.Stream, subscription.Drain, failed, func(ctx context.Context, message Message) error {
			return node.Process(ctx, &message, func(ctx context.Context) error { return handle(ctx, message) })
		}), nil
	}}
}

// OnValue is OnMessage for values of type T, as Consume decodes them. A message that does not fit is logged and skipped.
func OnValue[T any](handle func(ctx context.Context, message Message, value T) error) MessageHandler {
	if handle == nil {
		return MessageHandler{}
	}
	return MessageHandler{func(ctx context.Context, node *Node, pattern string, o SubscribeOptions) (startedHandler, error) {
		consumer, err := Consume[T](ctx, node, pattern, o)
		if err != nil {
			return startedHandler{}, err
		}
		onFailure := consumer.onFailure(pattern, o)
		failed := func(typed TypedMessage[T]) {
			undecodable := false
			contain(func() error { _, err := typed.Value(); return err }, func(string) { undecodable = true })
			onFailure(undecodable)
		}
		return listen(pattern, consumer.Stream, consumer.Drain, failed, func(ctx context.Context, typed TypedMessage[T]) error {
			return node.Process(ctx, &typed.Message, func(ctx context.Context) error {
				value, err := typed.Value()
				if err != nil {
					return err
				}
				return handle(ctx, typed.Message, value)
			})
		}), nil
	}}
}

// listen calls handle with one message at a time.
func listen[M any](pattern string, messages *Stream[M], drain func(context.Context) error, failed func(M),
	handle func(context.Context, M) error) startedHandler {
	running, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	var failures failureLog
	var cause error
	var work func()
	work = func() {
		exited := true
		defer func() {
			if exited {
				go work() // the handler called runtime.Goexit
			}
		}()
		for cause == nil {
			var message M
			if message, cause = messages.Next(context.Background()); cause == nil {
				containWithStack(func() error { return handle(running, message) }, func(_, stack string) {
					if running.Err() == nil {
						failures.report("subscriber "+pattern, stack)
						failed(message)
					}
				})
			}
		}
		exited = false
		close(done)
	}
	go work()
	return startedHandler{
		done: done,
		cause: func() error {
			if cause == io.EOF {
				return nil
			}
			return cause
		},
		drain: func(grace context.Context) error {
			defer cancel()
			defer messages.Close() // first, or the next read would acknowledge an interrupted message
			if err := drain(grace); err != nil && grace.Err() == nil && !errors.Is(err, ErrDeadlineExceeded) {
				return err
			}
			select {
			case <-done:
			case <-grace.Done():
			}
			return nil
		},
	}
}
