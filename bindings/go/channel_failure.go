//go:build cgo

package aspen

import (
	"context"
	"log"
	"sync"
)

// withFailureRule leaves FailedMessages empty only for a program that has chosen neither a rule nor a release.
func (a *App) withFailureRule(node *Node, o SubscribeOptions) (SubscribeOptions, error) {
	if a.release(node) != "" {
		o.FailedMessages = statedOr(o.FailedMessages, defaultsOf(a.release(node)).failedMessages)
	}
	return o, checkChoice("FailedMessages", o.FailedMessages, optionValues["failed_messages"])
}

// onFailure returns what an App's subscriber does after its handler has failed.
func (s subscribed) onFailure(pattern string, o SubscribeOptions) func(giveUp bool) {
	var warning sync.Once
	return func(giveUp bool) {
		switch {
		case o.Group == "" || o.Delivery != DeliveryReliable:
		case o.FailedMessages == "retry":
			if apiSubscriptionNack(context.Background(), s.handle, giveUp) != nil {
				s.handle.close() // a further read would acknowledge the message
			}
		case o.FailedMessages == "":
			warning.Do(func() {
				log.Printf(`aspen: subscriber %s drops a message when its handler fails; set FailedMessages to "retry"`, pattern)
			})
		}
	}
}
