//go:build cgo

package aspen

import "context"

// A Message is what a subscription receives.
type Message struct {
	Channel   string
	Data      []byte
	Publisher string // its node id
	Sequence  uint64 // counts the publisher's messages on all channels since it was opened, from 1
	Missed    uint64 // this publisher's messages that were lost just before this one
}

func toMessage(m apiChannelMessage) Message {
	return Message{Channel: m.channel, Data: m.data, Publisher: m.publisher, Sequence: m.sequence, Missed: m.missed}
}

// A Subscription delivers each publisher's messages in order. One that stops reading can lose messages: see
// Message.Missed.
type Subscription = Stream[Message]

// Publish returns when the message, at most 4 MiB, is queued for every subscriber. A channel name is segments joined
// by "/". Errors: ErrInvalidArgument, ErrLimitExceeded, ErrPermissionDenied.
func (n *Node) Publish(ctx context.Context, channel string, data []byte) error {
	return apiChannelPublish(ctx, n, channel, data)
}

// PublishMany publishes a batch in order. After an error none of it is queued.
func (n *Node) PublishMany(ctx context.Context, channel string, messages [][]byte) error {
	return apiChannelPublishMany(ctx, n, channel, messages)
}

// Flush returns when the subscribers' nodes have everything that this node published before.
func (n *Node) Flush(ctx context.Context) error { return apiChannelFlush(ctx, n) }

// Subscribe returns when the known publishers have the subscription, which outlives ctx. In the pattern, "*" matches
// one segment and a final ">" one or more.
func (n *Node) Subscribe(ctx context.Context, pattern string) (*Subscription, error) {
	handle, err := apiChannelSubscribe(ctx, n, pattern)
	if err != nil {
		return nil, err
	}
	return newStream(func(ctx context.Context) ([]Message, error) {
		messages, err := apiSubscriptionNext(ctx, handle, 0) // 0: batches follow the reader's pace
		return convertAll(messages, toMessage), err
	}, handle.close), nil
}
