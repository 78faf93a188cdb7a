//go:build cgo

package aspen

import (
	"context"
	"time"
)

// An ActorDeadLetter is a one-way call or a timer that has failed.
type ActorDeadLetter struct {
	Name      string // KIND/ID#NUMBER
	Kind      string
	ID        string // of the actor that was to run it
	Method    string
	Arguments []byte // as they were sent, usually a JSON array; empty for a ticket that has only admin
	Timer     string // empty for a one-way call
	Sender    string // KIND/ID of the actor that told it, or empty
	Reason    string
	FailedAt  time.Time
}

// DeadLetters returns one page of the letters that come after the one named after, by actor and then the oldest first.
// It is empty at the end. An empty kind means all.
func (a *Actors) DeadLetters(ctx context.Context, kind, after string) ([]ActorDeadLetter, error) {
	page, err := apiActorDeadLetters(ctx, a.node, after, kind)
	letters := make([]ActorDeadLetter, len(page))
	for i, l := range page {
		letters[i] = ActorDeadLetter{
			l.name, l.kind, l.id, l.method, l.params, l.timer, l.sender, l.reason, time.UnixMilli(l.failedAtMs),
		}
	}
	return letters, err
}

// Retry runs the dead letter of that name again. It counts once and is gone, or fails as Call does and stays.
func (a *Actors) Retry(ctx context.Context, letter string) error {
	return apiActorRetry(ctx, a.node, letter)
}

// Discard deletes the dead letter of that name. Errors: ErrNotFound.
func (a *Actors) Discard(ctx context.Context, letter string) error {
	return apiActorDiscard(ctx, a.node, letter)
}

// SetState replaces an actor's stored state, which needs no host. The version is the kind's version that the state is
// for; without one it stays. Errors: ErrNotFound.
func (a *Actors) SetState(ctx context.Context, kind, id string, state []byte, version ...uint32) error {
	return apiActorSetState(ctx, a.node, kind, id, state, len(version) > 0, lastOrZero(version))
}
