//go:build cgo

package aspen

import (
	"context"
	"strings"
	"sync/atomic"
	"time"
)

// A DaemonEventKind says what a DaemonEvent is.
type DaemonEventKind string

// Process gets the first two kinds, OnExit the next two, and OnControl the others.
const (
	DaemonMessage         DaemonEventKind = "message"
	DaemonTimer           DaemonEventKind = "timer"
	DaemonExit            DaemonEventKind = "exit"            // a linked daemon exited
	DaemonDown            DaemonEventKind = "down"            // a monitored daemon exited
	DaemonDrain           DaemonEventKind = "drain"           // the daemon is about to be moved off its host
	DaemonShutdown        DaemonEventKind = "shutdown"        // its host is closing
	DaemonBackpressureOn  DaemonEventKind = "backpressure_on" // its mailbox is over three quarters full
	DaemonBackpressureOff DaemonEventKind = "backpressure_off"
)

var daemonEventKinds = [...]DaemonEventKind{
	DaemonMessage, DaemonTimer, DaemonExit, DaemonDown,
	DaemonDrain, DaemonShutdown, DaemonBackpressureOn, DaemonBackpressureOff,
}

// A DaemonEvent is one input of a daemon. What its methods ask for takes place when the handler returns: once, however
// often the event is replayed, and not at all if the handler fails. An invalid name or size fails the event.
type DaemonEvent struct {
	Daemon   string // the name of the daemon that receives it
	Data     []byte
	Channel  string // empty unless the event came from a subscription
	Position uint64 // counts the daemon's events, from 1
	Missed   uint64 // channel messages that were lost just before this one
	Kind     DaemonEventKind
	Source   string    // the name of the timer, or of the daemon that sent the event or exited
	Cause    []byte    // for Daemons.Verify; empty unless the event is a daemon's output
	Time     time.Time // when the host took the event; the same in a replay
	// Replaying says that the event has been processed before. The reply, state and effects must not depend on it.
	Replaying bool
	Headers   map[string]string // from the sender or the publisher; the same in a replay

	open *openDaemonEvent
}

type openDaemonEvent struct {
	host    *apiDaemonHost
	work    uint64
	ended   atomic.Bool
	invalid atomic.Pointer[error] // of a name with NUL, which never reaches the engine's check
}

func toDaemonEvent(work apiDaemonWork, open *openDaemonEvent) DaemonEvent {
	return DaemonEvent{
		Daemon: work.name, Data: work.data, Channel: work.channel, Position: work.position, Missed: work.missed,
		Kind: daemonEventKinds[work.event], Source: work.source, Cause: work.cause, Time: time.Unix(0, int64(work.time)),
		Replaying: work.replaying, Headers: work.headers, open: open,
	}
}

// Publish publishes an output on a channel.
func (e DaemonEvent) Publish(channel string, data []byte) error {
	return e.emit(apiEffectPublish, channel, data, 0, 0)
}

// Send sends an output to the daemon of that name.
func (e DaemonEvent) Send(daemon string, data []byte) error {
	return e.emit(apiEffectSend, daemon, data, 0, 0)
}

// SetTimer sets or replaces a timer. It is due at e.Time plus delay, and then once per period unless that is 0.
// With a negative delay it fires at once.
func (e DaemonEvent) SetTimer(name string, delay, period time.Duration, data []byte) error {
	return e.emit(apiEffectSetTimer, name, data, delay, period)
}

// CancelTimer cancels a timer, if it is set.
func (e DaemonEvent) CancelTimer(name string) error {
	return e.emit(apiEffectCancelTimer, name, nil, 0, 0)
}

// Exit ends the daemon after this event and keeps its state. With a reason, the exit is a failure.
func (e DaemonEvent) Exit(reason string) error { return e.emit(apiEffectExit, reason, nil, 0, 0) }

func (e DaemonEvent) emit(effect int32, name string, data []byte, delay, period time.Duration) error {
	if e.open == nil || e.open.ended.Load() {
		return localError(ErrInvalidArgument, "an event can have effects only while Process or OnExit handles it")
	}
	err := apiDaemonHostEmit(e.open.host, e.open.work, effect, name, data, delay, period)
	if err != nil && strings.ContainsRune(name, 0) {
		invalid := err
		e.open.invalid.CompareAndSwap(nil, &invalid)
	}
	return err
}

// The context of a replayed event has that event under this key.
type replayKey struct{}

// replayer is the name of the daemon whose replayed event is running with ctx, or empty.
func replayer(ctx context.Context) string {
	if ctx != nil {
		if event, ok := ctx.Value(replayKey{}).(DaemonEvent); ok && !event.open.ended.Load() {
			return event.Daemon
		}
	}
	return ""
}

type inDaemonKey struct{}

// refuseInDaemon guards operator commands, which every replay would issue again.
func refuseInDaemon(ctx context.Context) error {
	if ctx == nil || ctx.Value(inDaemonKey{}) == nil {
		return nil
	}
	return localError(ErrPermissionDenied,
		"a daemon cannot issue operator commands; publish a request to an operator's program")
}
