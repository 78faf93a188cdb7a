package aspen

import (
	"context"
	"io"
	"testing"
	"time"
)

func within(t *testing.T, limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	t.Cleanup(cancel)
	return ctx
}

func TestChannelInterruptedReadsLoseNothing(t *testing.T) {
	everywhere(t, func(t *testing.T, reader, publisher *Node) {
		ctx := background(t)
		subscription := must(reader.Subscribe(ctx, "a/*"))
		wantCode(t, errorOf(subscription.Next(within(t, time.Millisecond))), ErrDeadlineExceeded)
		for i := byte(1); i <= 200; i++ {
			wantEqual(t, publisher.Publish(ctx, "a/b", []byte{i}), nil)
			message, err := subscription.Next(within(t, time.Duration(i)*2*time.Microsecond))
			if err != nil {
				wantCode(t, err, ErrDeadlineExceeded)
				message = must(subscription.Next(ctx))
			}
			wantEqual(t, message, Message{"a/b", []byte{i}, publisher.ID(), uint64(i), 0})
		}
	})
}

func TestChannelDeliversWhatWasPublishedBeforeClose(t *testing.T) {
	ctx := background(t)
	reader, publisher := memberAndClient(t)
	subscription := must(reader.Subscribe(ctx, "a"))
	sent := [][]byte{nil, make([]byte, 4<<20), {1}}
	wantFailure(t, publisher.Publish(ctx, "a", append(sent[1], 0)), ErrLimitExceeded, "4194305")
	wantEqual(t, publisher.PublishMany(ctx, "a", sent), nil)
	wantEqual(t, publisher.Close(ctx), nil)
	for _, data := range sent {
		wantEqual(t, len(must(subscription.Next(ctx)).Data), len(data))
	}
}

func TestChannelCloseEndsAllReaders(t *testing.T) {
	ctx, node := background(t), embedded(t)
	for _, end := range []func(*Subscription){(*Subscription).Close, func(*Subscription) { node.Close(ctx) }} {
		subscription := must(node.Subscribe(ctx, "a"))
		results := make(chan error)
		for i := 0; i < 3; i++ {
			go func() { results <- errorOf(subscription.Next(ctx)) }()
		}
		wantEqual(t, node.Publish(ctx, "a", nil), nil)
		wantEqual(t, <-results, nil)
		end(subscription)
		wantEqual(t, []error{<-results, <-results}, []error{io.EOF, io.EOF})
	}
}

func TestChannelFixtures(t *testing.T) {
	ctx, node := background(t), embedded(t)
	var rows struct {
		Names   []map[string]string
		Matches []struct {
			Pattern         string
			Matching, Other []string
		}
	}
	fixture(t, "channel.json", &rows)
	wantEqual(t, len(rows.Names) > 0 && len(rows.Matches) > 0, true)
	for _, row := range rows.Names {
		wantOutcome(t, node.Publish(ctx, row["name"], nil), row["publish_error"])
		wantOutcome(t, errorOf(node.Subscribe(ctx, row["name"])), row["subscribe_error"])
	}
	for _, row := range rows.Matches {
		subscription := must(node.Subscribe(ctx, row.Pattern))
		for _, channel := range append(row.Other, row.Matching...) {
			wantEqual(t, node.Publish(ctx, channel, nil), nil)
		}
		wantEqual(t, node.Flush(ctx), nil)
		for _, channel := range row.Matching {
			wantEqual(t, must(subscription.Next(ctx)).Channel, channel)
		}
	}
}
