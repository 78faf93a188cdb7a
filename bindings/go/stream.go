//go:build cgo

package aspen

import (
	"context"
	"errors"
	"io"
	"sync"
)

// A Stream is a sequence of messages, peers or parts of a reply. Several goroutines may read it; each item goes to one
// of them. Close it when done.
type Stream[T any] struct {
	fetch   func(context.Context) ([]T, error) // an empty batch is the end
	release func()
	isCall  bool
	finite  bool       // as for a call, the node's close must not look like its end
	cutFor  *nodeState // its release decides what a Close before the end means; nil if that cuts nothing short

	reading chan struct{} // guards unread; a channel, so that waiting for it honours the context
	unread  []T

	once     sync.Once
	closed   chan struct{}
	end      error  // what Next returns once closed
	cutBy    uint64 // the goroutine that closed an unfinished call; only it takes that for the end
	revision uint64
}

// Revision is the revision of a Collection's Items; watch from the next one. It is 0 for other streams.
func (s *Stream[T]) Revision() uint64 { return s.revision }

func newStream[T any](fetch func(context.Context) ([]T, error), release func()) *Stream[T] {
	return &Stream[T]{fetch: fetch, release: release, reading: make(chan struct{}, 1), closed: make(chan struct{})}
}

// Next waits for an item until ctx is done, which loses nothing. It returns io.EOF at the end of the stream and after
// Close. Closing the node ends a subscription or a watch with io.EOF, and an unfinished call with ErrShutdown. If another
// goroutine has closed an unfinished call, the error is ErrCancelled, except with the defaults of 0.3.
func (s *Stream[T]) Next(ctx context.Context) (T, error) {
	var item T
	if s.lock(ctx) {
		defer func() { <-s.reading }()
	}
	if ctx.Err() != nil {
		return item, s.failure(contextError(ctx, "while reading the stream"))
	}
	var err error
	if len(s.unread) == 0 && !s.isClosed() {
		s.unread, err = s.fetch(ctx)
		if err == nil && len(s.unread) == 0 || !s.isCall && !s.finite && errors.Is(err, ErrShutdown) {
			s.closeWith(io.EOF, 0)
		}
	}
	if s.isClosed() {
		s.unread = nil
		if s.cutBy != 0 && s.cutBy != goroutineID() {
			warnOfConflict(s.cutFor.defaults, "a read fails because another goroutine closed the stream")
			return item, s.failure(localError(ErrCancelled, "another goroutine closed the stream before its end was read"))
		}
		return item, s.end
	}
	if err != nil {
		return item, s.failure(err)
	}
	item, s.unread = s.unread[0], s.unread[1:]
	return item, nil
}

// lock returns false if ctx is done first.
func (s *Stream[T]) lock(ctx context.Context) bool {
	select {
	case s.reading <- struct{}{}: // several times cheaper than the select below
		return true
	default:
	}
	select {
	case s.reading <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// All yields the items until the stream ends, for a range statement of Go 1.23 or newer:
//
//	for message, err := range subscription.All(ctx) {
//
// An error other than io.EOF comes last. Leaving the loop cancels a call; a subscription or a watch stays open.
func (s *Stream[T]) All(ctx context.Context) func(yield func(T, error) bool) {
	return func(yield func(T, error) bool) {
		if s.isCall {
			defer s.Close()
		}
		for {
			item, err := s.Next(ctx)
			if err == io.EOF || !yield(item, err) || err != nil {
				return
			}
		}
	}
}

// Close ends the stream and any Next that waits, and cancels an unfinished call. It may be called again.
func (s *Stream[T]) Close() {
	var cutBy uint64
	if s.cutFor != nil && !s.isClosed() && defaultsOf(s.cutFor.defaults).closedStream == "cancelled" {
		cutBy = goroutineID()
	}
	s.closeWith(io.EOF, cutBy)
}

func (s *Stream[T]) closeWith(end error, cutBy uint64) {
	s.once.Do(func() {
		s.end, s.cutBy = end, cutBy
		close(s.closed)
		s.release()
	})
}

func (s *Stream[T]) isClosed() bool {
	select {
	case <-s.closed:
		return true
	default:
		return false
	}
}

// failure marks the errors of a call, which a provider has accepted, as maybe applied.
func (s *Stream[T]) failure(err error) error {
	var failed *Error
	if s.isCall && errors.As(err, &failed) && failed.Code != ErrBadRequest { // there the provider has decided
		failed.Applied = AppliedMaybe
	}
	return err
}

func convertAll[From, To any](items []From, convert func(From) To) []To {
	if items == nil {
		return nil
	}
	converted := make([]To, len(items))
	for i, item := range items {
		converted[i] = convert(item)
	}
	return converted
}
