package aspengrpc

import (
	"context"
	"sync"
	"time"

	"aspen"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

const (
	healthService = "grpc.health.v1.Health"
	notServing    = "\x08\x02" // a HealthCheckResponse; importing its package could clash with a program's own copy
	verdictTime   = 200 * time.Millisecond
)

// ownHealth asks a server's own health service about its services.
type ownHealth struct {
	check    grpc.MethodHandler // nil without that service
	handlers any
	verdicts sync.Map // by service
}

type verdict struct {
	until   time.Time
	serving bool
}

// require declines a call that asks for a server that is serving, unless this one is.
func (h *ownHealth) require(ctx context.Context, service string) error {
	if _, asks := aspen.CallHeaders(ctx)[ifServing]; !asks || h.check == nil {
		return nil
	}
	kept, _ := h.verdicts.Load(service)
	last, _ := kept.(verdict)
	if time.Now().After(last.until) {
		last.serving = !h.denies(ctx, service) && !h.denies(ctx, "")
		last.until = time.Now().Add(verdictTime)
		h.verdicts.Store(service, last)
	}
	if last.serving {
		return nil
	}
	return aspen.RetryElsewhere("the server of " + service + " is not serving")
}

func (h *ownHealth) denies(ctx context.Context, service string) bool {
	request := protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), service)
	reply, err := h.check(h.handlers, ctx, func(into any) error { return proto.Unmarshal(request, into.(proto.Message)) }, nil)
	if err != nil { // as for a name that it does not know
		return false
	}
	data, _ := proto.Marshal(reply.(proto.Message))
	return string(data) == notServing
}
