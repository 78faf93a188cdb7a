//go:build cgo

package aspen

import (
	"context"
	"strings"
	"time"
)

// A Strategy says which children restart with one that exits.
type Strategy string

// The strategies of a supervisor.
const (
	OneForOne  Strategy = "one_for_one"  // none; the default
	OneForAll  Strategy = "one_for_all"  // all
	RestForOne Strategy = "rest_for_one" // those after it
)

// A RestartPolicy says when a child is restarted.
type RestartPolicy string

// The restart policies of a child.
const (
	RestartPermanent RestartPolicy = "permanent" // always; the default
	RestartTransient RestartPolicy = "transient" // after a failure
	RestartTemporary RestartPolicy = "temporary" // never
)

// A Child is a daemon for a supervisor to run, under the name "SUPERVISOR/NAME".
type Child struct {
	Kind, Name string
	Restart    RestartPolicy
	Tags       []string // its host needs all of them
	Where      string   // a predicate that its host must match
}

// SupervisorOptions say how a supervisor restarts its children.
type SupervisorOptions struct {
	Strategy    Strategy
	RestartsMax uint32        // it gives up after more restarts than this within Period; 0: 5
	Period      time.Duration // 0: 60 s
	Backoff     time.Duration // before the first restart, then doubled; 0: 100 ms
	BackoffMax  time.Duration // 0: 10 s
	Spread      string        // KEY: spreads the children over the values of the hosts' tags KEY=VALUE
	Volatile    bool          // the children's events are not logged
}

// Supervise starts the children in order, and restarts them when they fail, exit or lose their host. Errors:
// ErrAlreadyExists, ErrNotFound (no host fits), ErrRemote.
func (d *Daemons) Supervise(
	ctx context.Context, name string, children []Child, o SupervisorOptions,
) (*DaemonGroup, error) {
	names := convertAll(children, func(c Child) string { return c.Name })
	kinds := convertAll(children, func(c Child) string { return c.Kind })
	restarts := convertAll(children, func(c Child) string { return string(c.Restart) })
	tags := convertAll(children, func(c Child) string { return strings.Join(c.Tags, " ") })
	where := convertAll(children, func(c Child) string { return c.Where })
	return d.groupHandle(apiDaemonSupervise(ctx, d.node, name, names, kinds, string(o.Strategy), o.RestartsMax,
		o.Period, o.Backoff, o.BackoffMax, restarts, tags, o.Spread, o.Volatile, where))
}

// Link links two daemons: when one exits for any reason but "normal", so does the other.
func (h *DaemonHandle) Link(ctx context.Context, other string) error {
	return apiDaemonLink(ctx, h.node, h.name, other, false)
}

// LinkTrapping is like Link, but this daemon gets OnExit instead of exiting.
func (h *DaemonHandle) LinkTrapping(ctx context.Context, other string) error {
	return apiDaemonLink(ctx, h.node, h.name, other, true)
}

// Unlink removes a link in both directions.
func (h *DaemonHandle) Unlink(ctx context.Context, other string) error {
	return apiDaemonUnlink(ctx, h.node, h.name, other)
}

// Monitor calls this daemon's OnExit when the other exits.
func (h *DaemonHandle) Monitor(ctx context.Context, other string) error {
	return apiDaemonMonitor(ctx, h.node, h.name, other)
}

// Demonitor removes a monitor.
func (h *DaemonHandle) Demonitor(ctx context.Context, other string) error {
	return apiDaemonDemonitor(ctx, h.node, h.name, other)
}

// Kill makes the daemon exit with the reason "killed". Its state is kept.
func (h *DaemonHandle) Kill(ctx context.Context, message string) error {
	return apiDaemonKill(ctx, h.node, h.name, message)
}

// Resume starts a daemon that has exited, with its state.
func (h *DaemonHandle) Resume(ctx context.Context) error { return apiDaemonResume(ctx, h.node, h.name) }

// A DaemonExitInfo is one exit of a daemon.
type DaemonExitInfo struct {
	Name    string
	Reason  string // "normal", "error", "shutdown", "killed", "linked", "lost" or "stopped"
	Message string
	Count   uint64 // counts the daemon's exits, from 1
}

// Exits monitors the daemon from this program. If it has exited, that exit comes first; the last is "stopped". The
// context applies only to opening the stream.
func (h *DaemonHandle) Exits(ctx context.Context) (*Stream[DaemonExitInfo], error) {
	handle, err := apiDaemonExitsOpen(ctx, h.node, h.name)
	if err != nil {
		return nil, err
	}
	return newStream(func(ctx context.Context) ([]DaemonExitInfo, error) {
		exits, err := apiDaemonExitsNext(ctx, handle)
		return convertAll(exits, func(e apiDaemonExit) DaemonExitInfo {
			return DaemonExitInfo{Name: e.name, Reason: e.reason, Message: e.message, Count: e.count}
		}), err
	}, handle.close), nil
}
