package main

import (
	"aspen"
	"context"
	"encoding/json"
	"errors"
)

var (
	deliveries = map[string]aspen.Delivery{
		"lossy": aspen.DeliveryLossy, "ordered": aspen.DeliveryOrdered, "reliable": aspen.DeliveryReliable}
	overflows = map[string]aspen.Overflow{"block": aspen.OverflowBlock, "drop_oldest": aspen.OverflowDropOldest,
		"drop_newest": aspen.OverflowDropNewest, "disconnect": aspen.OverflowDisconnect}
)

type subscription interface {
	Ack(context.Context) error
	Statistics(context.Context) (aspen.SubscriptionStatistics, error)
}

func nameOf[T comparable](names map[string]T, value T) string {
	for name := range names {
		if names[name] == value {
			return name
		}
	}
	return ""
}

func policy(p aspen.ChannelPolicy) any {
	return list{p.Pattern, append([]string{}, p.PublishTags...), append([]string{}, p.SubscribeTags...),
		nameOf(deliveries, p.Delivery), nameOf(overflows, p.Overflow), p.QueueBytes, p.QueueMessages, p.Retain}
}

func (o options) publishing() aspen.PublishOptions {
	return aspen.PublishOptions{Headers: o.Headers, NoWait: o.Wait != nil && !*o.Wait}
}

func (o options) subscribing() aspen.SubscribeOptions {
	return aspen.SubscribeOptions{Group: o.Group, Delivery: deliveries[o.Delivery], Overflow: overflows[o.Overflow],
		QueueBytes: o.QueueBytes, QueueMessages: o.QueueMessages, Publisher: o.Publisher,
		PublisherTags: o.PublisherTags, SkipRetained: o.Retained != nil && !*o.Retained}
}

func contents(m aspen.TypedMessage[order]) any {
	value, err := m.Value()
	var mismatch *aspen.FieldError
	if !errors.As(err, &mismatch) {
		return must(value, err).summary()
	}
	result := failure(err)
	result["field"] = mismatch.Field
	return result
}

func (in *interpreter) next(handle any) any {
	var m aspen.Message
	var value any
	if consumer, ok := handle.(*aspen.Consumer[order]); ok {
		typed := must(consumer.Next(in.ctx))
		m, value = typed.Message, contents(typed)
	} else {
		m = must(handle.(*aspen.Subscription).Next(in.ctx))
		value = data(m.Data)
	}
	return list{m.Channel, value, m.Publisher == in.node.ID(), object{"sequence": m.Sequence}, m.Missed, m.Kind,
		orEmpty(m.Headers)}
}

// channels performs a step of channels and typed streams, and passes any other on.
func (in *interpreter) channels(s step) any {
	ctx, node, o := in.ctx, in.node, s.Options
	switch s.Op {
	case "subscribe":
		in.handles[in.index] = must(node.Subscribe(ctx, s.Name, o.subscribing()))
	case "consume":
		in.handles[in.index] = must(aspen.Consume[order](ctx, node, s.Name, o.subscribing()))
	case "produce":
		options := aspen.ProduceOptions{CBOR: o.Encoding == "cbor", ConsumersMax: o.ConsumersMax}
		in.handles[in.index] = must(aspen.Produce[order](ctx, node, s.Name, options))
	case "publish":
		check(node.Publish(ctx, s.Name, s.Messages[0], o.publishing()))
	case "publishMany":
		check(node.PublishMany(ctx, s.Name, each(s.Messages, func(d data) []byte { return d }), o.publishing()))
	case "publishReport":
		r := must(node.PublishReport(ctx, s.Name, s.Messages[0], o.publishing()))
		return list{r.Attempted, r.Delivered, each(r.Refused, func(one aspen.Refusal) string { return one.Reason })}
	case "flush":
		check(node.Flush(ctx))
	case "setPolicy":
		check(node.SetChannelPolicy(ctx, aspen.ChannelPolicy{Pattern: s.Name, PublishPermission: o.PublishPermission,
			PublishTags: o.PublishTags, SubscribeTags: o.SubscribeTags, Delivery: deliveries[o.Delivery],
			Overflow: overflows[o.Overflow], QueueBytes: o.QueueBytes, QueueMessages: o.QueueMessages, Retain: o.Retain}))
	case "removePolicy":
		check(node.RemoveChannelPolicy(ctx, s.Name))
	case "policies":
		return each(must(node.ChannelPolicies(ctx)), policy)
	default:
		if s.On != nil {
			return in.use(s, in.handles[*s.On])
		}
		return in.rpc(s)
	}
	return nil
}

// use performs a step on a handle.
func (in *interpreter) use(s step, handle interface{ Close() }) any {
	ctx := in.ctx
	producer, _ := handle.(*aspen.Producer[order])
	switch s.Op {
	case "next":
		return in.next(handle)
	case "read":
		for queued := uint64(1); queued > 0; {
			queued = must(handle.(subscription).Statistics(ctx)).Queued
			for i := uint64(0); i < queued; i++ {
				in.parts = append(in.parts, in.next(handle))
			}
		}
		return in.parts
	case "statistics":
		c := must(handle.(subscription).Statistics(ctx))
		return list{c.Delivered, c.DeliveredBytes, c.Missed, c.Queued, c.QueuedBytes, c.Publishers}
	case "ack":
		return check(handle.(subscription).Ack(ctx))
	case "close":
		delete(in.handles, *s.On)
		handle.Close()
		return nil
	case "send":
		orders := each(s.Bodies, func(text json.RawMessage) (o order) {
			check(json.Unmarshal(text, &o))
			return o
		})
		return check(producer.SendMany(ctx, orders, s.Options.publishing()))
	case "snapshot":
		return check(producer.SetSnapshot(ctx, revive(s.Bodies[0])))
	case "consumers":
		return each(must(producer.Consumers(ctx)), func(c aspen.ConsumerInfo) any { return list{c.State, c.Sent, c.Dropped} })
	case "drain":
		delete(in.handles, *s.On)
		return check(handle.(*aspen.Service).Drain(ctx))
	}
	panic(errors.New("unknown op " + s.Op))
}
