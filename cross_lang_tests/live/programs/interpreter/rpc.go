package main

import (
	"aspen"
	"context"
	"encoding/hex"
	"errors"
	"strings"
	"sync/atomic"
)

type line struct {
	SKU string `json:"sku"`
}

type order struct {
	Item  string           `json:"item"`
	Count int64            `json:"count"`
	Price float64          `json:"price"`
	Blob  []byte           `json:"blob"`
	Lines []line           `json:"lines"`
	Stock map[string]int64 `json:"stock"`
	Note  *string          `json:"note"`
	Rush  bool             `json:"rush,omitempty"`
}

func (o order) summary() list {
	skus := each(o.Lines, func(l line) string { return l.SKU })
	return list{o.Item, o.Count, o.Price, hex.EncodeToString(o.Blob), skus, orEmpty(o.Stock), o.Note, o.Rush}
}

func fail(status uint16) error {
	if status == 0 {
		return errors.New("kaputt ✗")
	}
	return &aspen.StatusError{Status: status, Message: "kaputt ✗"}
}

func summarize(_ context.Context, receive func() (order, error), send func(list) error) error {
	for {
		o, err := receive()
		if err == nil {
			err = send(o.summary())
		}
		if err != nil {
			return unlessEOF(err)
		}
	}
}

func handlers(node *aspen.Node) aspen.Methods {
	var calls atomic.Int64
	return aspen.Methods{
		"echo":  aspen.Unary(func(_ context.Context, body any) (any, error) { return body, nil }),
		"count": aspen.Unary(func(context.Context, any) (int64, error) { return calls.Add(1), nil }),
		"fail":  aspen.Unary(func(_ context.Context, status uint16) (any, error) { return nil, fail(status) }),
		"context": aspen.Unary(func(ctx context.Context, _ any) (list, error) {
			return list{aspen.Caller(ctx) == node.ID(), orEmpty(aspen.CallHeaders(ctx)), aspen.IdempotencyKey(ctx)}, nil
		}),
		"hang": aspen.Unary(func(ctx context.Context, _ any) (any, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}),
		"relay": aspen.Unary(func(ctx context.Context, target string) (reply any, err error) {
			err = node.Call(ctx, target, nil, &reply)
			return reply, err
		}),
		"order": aspen.Unary(func(_ context.Context, o order) (list, error) { return o.summary(), nil }),
		"lines": aspen.Streaming(func(_ context.Context, o order, send func(string) error) (err error) {
			for i := 0; i < len(o.Lines) && err == nil; i++ {
				err = send(o.Lines[i].SKU)
			}
			if err == nil && o.Rush {
				return fail(409)
			}
			return err
		}),
		"total": aspen.ClientStreaming(func(ctx context.Context, receive func() (order, error)) (list, error) {
			all := list{}
			err := summarize(ctx, receive, func(one list) error {
				all = append(all, one)
				return nil
			})
			return all, err
		}),
		"each": aspen.Duplex(summarize),
	}
}

func (o options) calling() aspen.CallOptions {
	routing := map[string]aspen.Routing{"least_loaded": aspen.LeastLoaded, "nearest": aspen.Nearest}[o.Routing]
	return aspen.CallOptions{Headers: o.Headers, Routing: routing, Key: o.Key, Provider: o.Provider, Tags: o.Tags,
		IdempotencyKey: o.IdempotencyKey, AttemptsMax: o.AttemptsMax, HedgeAfter: milliseconds(o.HedgeAfterMs),
		BreakerFailures: o.BreakerFailures, BreakerCooldown: milliseconds(o.BreakerCooldownMs)}
}

func decoded(body aspen.Body) (value any) {
	check(body.Decode(&value))
	if raw, ok := value.([]byte); ok {
		return data(raw)
	}
	return value
}

func (in *interpreter) collect(stream *aspen.Stream[aspen.Body]) list {
	defer stream.Close()
	for {
		body, err := stream.Next(in.ctx)
		if err != nil {
			return must(in.parts, unlessEOF(err))
		}
		in.parts = append(in.parts, decoded(body))
	}
}

func (in *interpreter) rpc(s step) any {
	ctx, node, options := in.ctx, in.node, s.Options.calling()
	var reply aspen.Body
	switch s.Op {
	case "serve":
		in.handles[in.index] = must(node.Serve(ctx, s.Name, handlers(node)))
		return nil
	case "services":
		for _, one := range must(node.Services(ctx)) {
			if strings.Split(one.Name, ".")[0] == s.Name {
				in.parts = append(in.parts, list{one.Name, one.Methods, strings.Join(one.Providers, "") == node.ID()})
			}
		}
		return in.parts
	case "call":
		check(node.CallWith(ctx, s.Name, revive(s.Bodies[0]), &reply, options))
		return decoded(reply)
	case "callStream":
		return in.collect(must(node.CallStreamWith(ctx, s.Name, revive(s.Bodies[0]), options)))
	case "upload":
		call := must(node.CallClientStream(ctx, s.Name, options))
		defer call.Close()
		for _, body := range s.Bodies {
			check(call.Send(ctx, revive(body)))
		}
		check(call.Finish(ctx, &reply))
		return decoded(reply)
	case "duplex":
		call := must(node.CallDuplex(ctx, s.Name, options))
		defer call.Close()
		for _, body := range s.Bodies {
			check(call.Send(ctx, revive(body)))
			if s.Lockstep {
				in.parts = append(in.parts, decoded(must(call.Next(ctx))))
			}
		}
		check(call.Finish(ctx))
		return in.collect(call.Stream)
	}
	panic(errors.New("unknown op " + s.Op))
}
