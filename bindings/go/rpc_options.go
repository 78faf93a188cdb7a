//go:build cgo

package aspen

import (
	"context"
	"reflect"
	"time"
)

// Routing says how a call chooses among providers.
type Routing int32

// The routings.
const (
	RoundRobin  Routing = apiRoutingRoundRobin
	LeastLoaded Routing = apiRoutingLeastLoaded // the fewest open calls from this node
	Nearest     Routing = apiRoutingNearest     // the shortest round-trip time
)

// CallOptions are the options of a call. The zero value is one attempt at the next provider in turn.
type CallOptions struct {
	// Headers are passed to the handler. With a handler's context, "traceparent" and "tracestate" default to those of
	// that handler's call.
	Headers map[string]string

	Routing  Routing
	Key      string   // calls with the same key go to the same provider
	Provider string   // use only the node with this id
	Tags     []string // use only nodes that have all of these
	Where    string   // use only nodes that match this predicate

	IdempotencyKey  string        // allows repeating a call that may have run
	AttemptsMax     uint32        // including the first
	AttemptTimeout  time.Duration // the limit of each attempt
	Backoff         time.Duration // the longest wait before the first retry: 50 ms by default, then doubling
	HedgeAfter      time.Duration // when a second provider is asked; needs IdempotencyKey
	BreakerFailures uint32        // after this many failures in a row, calls fail with ErrUnavailable
	BreakerCooldown time.Duration // for this long: 5 s by default

	FailFast bool           // fail with ErrUnavailable instead of waiting for a provider
	Metadata *ReplyMetadata // receives the reply's headers and trailers
}

// isPlain reports whether no option other than FailFast is set.
func (o CallOptions) isPlain() bool {
	o.FailFast = false
	return reflect.ValueOf(&o).Elem().IsZero()
}

func (o CallOptions) withTrace(ctx context.Context) CallOptions {
	inherited := CallHeaders(ctx)
	if inherited["traceparent"] == "" || o.Headers["traceparent"] != "" {
		return o
	}
	headers := map[string]string{"traceparent": inherited["traceparent"]}
	if state, ok := inherited["tracestate"]; ok {
		headers["tracestate"] = state
	}
	for name, value := range o.Headers {
		headers[name] = value
	}
	o.Headers = headers
	return o
}
