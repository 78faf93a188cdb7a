//go:build cgo

package aspen

import "context"

// Delivery is how messages travel to a subscription. Zero is the policy's default, or else DeliveryOrdered.
type Delivery int32

// The delivery classes.
const (
	DeliveryLossy    Delivery = apiDeliveryLossy    // in datagrams, which are not sent again
	DeliveryOrdered  Delivery = apiDeliveryOrdered  // nothing is lost while the subscriber keeps reading
	DeliveryReliable Delivery = apiDeliveryReliable // kept until acknowledged
)

// Overflow is what happens when a subscription's queue is full. Zero is the policy's rule, or else the default of the
// delivery class.
type Overflow int32

// The overflow rules.
const (
	OverflowBlock      Overflow = apiOverflowBlock
	OverflowDropOldest Overflow = apiOverflowDropOldest
	OverflowDropNewest Overflow = apiOverflowDropNewest
	OverflowDisconnect Overflow = apiOverflowDisconnect // Next returns ErrBackpressure after the queued messages
)

// MessageKind says why a subscription gets a message.
type MessageKind string

// The kinds of messages.
const (
	MessageLive        MessageKind = "live"
	MessageRetained    MessageKind = "retained"    // kept for late joiners
	MessageSnapshot    MessageKind = "snapshot"    // a producer's state
	MessageRedelivered MessageKind = "redelivered" // a member of the queue group did not acknowledge it
)

var messageKinds = [...]MessageKind{MessageLive, MessageRetained, MessageSnapshot, MessageRedelivered}

// A Message is what a subscription receives.
type Message struct {
	Channel   string
	Data      []byte
	Publisher string // its node id
	Session   uint64 // changes when the publisher restarts
	Sequence  uint64 // counts the session's messages on all channels, from 1
	Missed    uint64 // this publisher's messages that were lost just before this one
	Kind      MessageKind
	Headers   map[string]string
	Cause     []byte // of a daemon's output; otherwise empty
}

func toMessage(m apiChannelMessage) Message {
	return Message{m.channel, m.data, m.publisher, m.session, m.sequence, m.missed,
		messageKinds[m.kind], m.headers, m.cause}
}

// PublishOptions are optional in the functions that publish.
type PublishOptions struct {
	Headers map[string]string
	NoWait  bool // return ErrBackpressure instead of waiting for a slow subscriber
}

// lastOrZero reads an optional struct of options.
func lastOrZero[T any](options []T) (last T) {
	if len(options) > 0 {
		last = options[len(options)-1]
	}
	return last
}

// Publish returns when the message, at most 4 MiB, is queued for every subscriber. A channel name is segments joined
// by "/". Errors: ErrInvalidArgument, ErrLimitExceeded, ErrPermissionDenied.
func (n *Node) Publish(ctx context.Context, channel string, data []byte, options ...PublishOptions) error {
	o := lastOrZero(options)
	if len(o.Headers) == 0 && !o.NoWait && !n.intercepts() {
		return n.publish(ctx, channel, data)
	}
	op := Operation{Kind: OperationPublish, Name: channel, Headers: o.Headers}
	return n.send(ctx, op, func(ctx context.Context, out outgoing) error {
		return apiChannelPublish(ctx, n, channel, data, out.headers, o.NoWait)
	})
}

// PublishMany publishes a batch in order. After an error none of it is queued.
func (n *Node) PublishMany(ctx context.Context, channel string, messages [][]byte, options ...PublishOptions) error {
	o := lastOrZero(options)
	op := Operation{Kind: OperationPublish, Name: channel, Headers: o.Headers, Count: len(messages)}
	return n.send(ctx, op, func(ctx context.Context, out outgoing) error {
		return apiChannelPublishMany(ctx, n, channel, messages, out.headers, o.NoWait)
	})
}

// A PublishReport says what became of one message. A queue group counts as one subscription.
type PublishReport struct {
	Attempted, Delivered int
	Refused              []Refusal
}

// A Refusal is a subscription that did not confirm a message.
type Refusal struct {
	Node   string
	Reason string // "denied", "tags", "queue_full", "closed" or "unconfirmed"
}

// PublishReport publishes a message and waits for each subscriber's node to accept or refuse it.
func (n *Node) PublishReport(
	ctx context.Context, channel string, data []byte, options ...PublishOptions,
) (PublishReport, error) {
	o := lastOrZero(options)
	op := Operation{Kind: OperationPublish, Name: channel, Headers: o.Headers}
	result, err := sendFor(ctx, n, op, func(ctx context.Context, out outgoing) (apiPublishReport, error) {
		return apiChannelPublishReport(ctx, n, channel, data, out.headers, o.NoWait)
	})
	report := PublishReport{Attempted: int(result.attempted), Delivered: int(result.delivered)}
	for i, node := range result.refused {
		report.Refused = append(report.Refused, Refusal{node, result.reasons[i]})
	}
	return report, err
}

// Flush returns when the subscribers' nodes have everything that this node published before. It skips a dead node,
// unless its subscription is reliable. It returns ErrUnavailable for that one, and for a live node that is out of reach.
func (n *Node) Flush(ctx context.Context) error { return apiChannelFlush(ctx, n, false, "") }

// FlushHandled is Flush that also waits until reliable queue groups have acknowledged the messages.
func (n *Node) FlushHandled(ctx context.Context) error { return apiChannelFlush(ctx, n, true, "") }

// FlushOptions are optional in FlushWith.
type FlushOptions struct {
	Handled     bool   // as FlushHandled
	EmptyGroups string // with Handled, for a queue group whose last subscriber has just closed: "wait" or "skip"
}

// FlushWith is Flush with options.
func (n *Node) FlushWith(ctx context.Context, options FlushOptions) error {
	return apiChannelFlush(ctx, n, options.Handled, options.EmptyGroups)
}

// SubscribeOptions are optional in Subscribe and Consume.
type SubscribeOptions struct {
	Group         string // a queue group: each message goes to one member
	Delivery      Delivery
	Overflow      Overflow
	QueueBytes    uint32   // of unread messages; 0: 16 MiB
	QueueMessages uint32   // 0: no limit
	Publisher     string   // only this node's messages
	PublisherTags []string // only from nodes with these tags; "!tag": without it
	SkipRetained  bool
	AttemptsMax   uint32 // how often it gets a message that it answers with Nack; 0: 5

	// Only for App.Subscriber in a reliable queue group: after an error of the handler, "retry" or "drop" the message.
	// The default is "retry" from release 0.4 on.
	FailedMessages string
}

// A Subscription delivers each publisher's messages in order. By default, one that stops reading can lose messages:
// see Message.Missed.
type Subscription struct {
	*Stream[Message]
	subscribed
}

// Subscribe returns when the known publishers have the subscription, which outlives ctx. In the pattern, "*" matches
// one segment and a final ">" one or more.
func (n *Node) Subscribe(ctx context.Context, pattern string, options ...SubscribeOptions) (*Subscription, error) {
	s, err := n.subscribe(ctx, pattern, lastOrZero(options), false)
	if err != nil {
		return nil, err
	}
	return &Subscription{messageStream(s, toMessage), s}, nil
}

type subscribed struct {
	handle    *apiSubscription
	unlimited bool // otherwise a large batch would escape the limits of its queue, or its queue group
}

func (n *Node) subscribe(ctx context.Context, pattern string, o SubscribeOptions, asJSON bool) (subscribed, error) {
	handle, err := apiChannelSubscribe(ctx, n, pattern, o.Group, int32(o.Delivery), int32(o.Overflow), o.QueueBytes,
		o.QueueMessages, o.Publisher, o.PublisherTags, o.SkipRetained, asJSON, o.AttemptsMax)
	return subscribed{handle, o.Group == "" && o.Overflow == 0 && o.QueueBytes == 0 && o.QueueMessages == 0}, err
}

func messageStream[M any](s subscribed, convert func(apiChannelMessage) M) *Stream[M] {
	batch := messageBatch{subscribed: s}
	var converted []M // the stream has read all of it when it fetches again
	return newStream(func(ctx context.Context) ([]M, error) {
		messages, err := batch.nextPart(ctx)
		converted = converted[:0]
		for i := range messages {
			converted = append(converted, convert(messages[i]))
		}
		return converted, err
	}, s.handle.close)
}

// Ack acknowledges the last message in a reliable queue group. Next does so too, so give each goroutine its own
// subscription.
func (s subscribed) Ack(ctx context.Context) error { return apiSubscriptionAck(ctx, s.handle) }

// Nack has the last message of a reliable queue group delivered again after a delay. After AttemptsMax attempts it
// acts as GiveUp.
func (s subscribed) Nack(ctx context.Context) error { return apiSubscriptionNack(ctx, s.handle, false) }

// GiveUp drops the last message of a reliable queue group. Its publisher's FlushHandled fails.
func (s subscribed) GiveUp(ctx context.Context) error {
	return apiSubscriptionNack(ctx, s.handle, true)
}

// Drain stops new messages. Unlike after Close, Next returns io.EOF only after those that were sent already. In a
// reliable queue group the next call does, and the unread messages go to other members.
func (s subscribed) Drain(ctx context.Context) error { return apiSubscriptionDrain(ctx, s.handle) }

// SubscriptionStatistics are the counters of a subscription.
type SubscriptionStatistics struct {
	Delivered, DeliveredBytes uint64
	Missed                    uint64 // including losses after the last message read
	Queued, QueuedBytes       uint64
	Publishers                uint64
}

// Statistics says how many messages were read, were lost and are waiting.
func (s subscribed) Statistics(ctx context.Context) (SubscriptionStatistics, error) {
	c, err := apiSubscriptionStatistics(ctx, s.handle)
	return SubscriptionStatistics{c.delivered, c.deliveredBytes, c.missed, c.queued, c.queuedBytes, c.publishers}, err
}

// A Visibility says where a channel's messages go.
type Visibility int32

// The visibilities of a channel.
const (
	VisibilityGlobal        Visibility = apiVisibilityGlobal        // to every subnet
	VisibilitySubnetLocal   Visibility = apiVisibilitySubnetLocal   // only to the publisher's subnet
	VisibilityParentVisible Visibility = apiVisibilityParentVisible // also to the subnets above it
	VisibilityExported      Visibility = apiVisibilityExported      // also to the subnets in ExportTo and below them
)

// A ChannelPolicy has the rules for the channels that match a pattern. A zero field sets no rule.
type ChannelPolicy struct {
	Pattern             string
	PublishPermission   string // that publishers need as well, such as "admin"
	PublishTags         []string
	SubscribePermission string
	SubscribeTags       []string
	Delivery            Delivery // the default of subscriptions
	Overflow            Overflow // imposed on subscriptions
	QueueBytes          uint32   // the most that a subscription may choose
	QueueMessages       uint32
	Retain              uint32 // the last messages of each channel that late joiners get
	PublishWhere        string // a predicate that publishers must match
	SubscribeWhere      string
	Visibility          Visibility
	ExportTo            []string // with VisibilityExported: subnets, such as "1.2"
}

// SetChannelPolicy creates or replaces the policy for its pattern. It needs the admin permission.
func (n *Node) SetChannelPolicy(ctx context.Context, p ChannelPolicy) error {
	return apiChannelPolicySet(ctx, n, p.Pattern, p.PublishPermission, p.PublishTags, p.SubscribePermission,
		p.SubscribeTags, int32(p.Delivery), int32(p.Overflow), p.QueueBytes, p.QueueMessages, p.Retain,
		p.PublishWhere, p.SubscribeWhere, int32(p.Visibility), p.ExportTo)
}

// RemoveChannelPolicy removes the policy for exactly this pattern. Errors: ErrNotFound.
func (n *Node) RemoveChannelPolicy(ctx context.Context, pattern string) error {
	return apiChannelPolicyRemove(ctx, n, pattern)
}

// ChannelPolicies lists all policies, sorted by pattern.
func (n *Node) ChannelPolicies(ctx context.Context) ([]ChannelPolicy, error) {
	all, err := apiChannelPolicies(ctx, n)
	return convertAll(all, func(p apiChannelPolicy) ChannelPolicy {
		return ChannelPolicy{p.pattern, p.publishPermission, p.publishTags, p.subscribePermission, p.subscribeTags,
			Delivery(p.delivery), Overflow(p.overflow), p.queueBytes, p.queueMessages, p.retain,
			p.publishWhere, p.subscribeWhere, Visibility(p.visibility), p.exportTo}
	}), err
}
