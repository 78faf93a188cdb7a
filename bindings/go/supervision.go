//go:build cgo

package aspen

import (
	"context"
	"encoding/json"
	"fmt"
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
	RestartPermanent RestartPolicy = "permanent" // always; the default of a daemon
	RestartTransient RestartPolicy = "transient" // after a failure; the default of a job
	RestartTemporary RestartPolicy = "temporary" // never
)

// A Child is a daemon for a supervisor to run, under the name "SUPERVISOR/NAME". See also JobChild and Supervisor.
type Child struct {
	Kind, Name string
	Restart    RestartPolicy
	Tags       []string // its host needs all of them
	Where      string   // a predicate that its host must match
	// Shutdown is the time in which it may finish its event and handle the shutdown event, before it is ended by force.
	Shutdown time.Duration

	nested   *SupervisorOptions
	children []Child
	job      *JobChildOptions
	payload  any
}

// JobChildOptions are the options of a job that a supervisor runs. The zero value has the defaults.
type JobChildOptions struct {
	Restart        RestartPolicy // RestartTransient by default
	Tags           []string      // only a worker that has all of them runs the job
	AttemptsMax    uint32        // failed attempts before the job fails, which is an exit: 1 by default
	AttemptTimeout time.Duration // after so long an attempt fails
	Shutdown       time.Duration // how long a restart waits for the job's handler and descendants: 5 s by default
	// Unless all three are nil, the job gets only these rights, as in SubmitOptions.
	Allow, Secrets, Paths []string
}

// JobChild returns a job as a supervisor's child. Each start submits a new job, whose id is DaemonMember.Job. The
// payload is as for Jobs.Submit, and has up to 64 KiB.
func JobChild(kind, name string, payload any, o JobChildOptions) Child {
	return Child{Kind: kind, Name: name, Restart: o.Restart, Tags: o.Tags, Shutdown: o.Shutdown, job: &o, payload: payload}
}

// Supervisor returns a supervisor as the child of another. If it gives up, its parent restarts it. Spread and Volatile
// are those of the outermost one.
func Supervisor(name string, children []Child, o SupervisorOptions) Child {
	return Child{Name: name, nested: &o, children: children}
}

// settings returns the child's settings as the engine takes them, and the payload of a job.
func (c Child) settings() (string, []byte, error) {
	if o := c.nested; o != nil {
		strategy := o.Strategy
		if strategy == "" {
			strategy = OneForOne
		}
		return fmt.Sprintf("strategy=%s restarts_max=%d period_ns=%d backoff_ns=%d backoff_max_ns=%d",
			strategy, o.RestartsMax, o.Period, o.Backoff, o.BackoffMax), nil, nil
	}
	var words []string
	var payload Body
	if o := c.job; o != nil {
		var err error
		if payload, err = encodeJobValue(c.payload); err != nil {
			return "", nil, err
		}
		words = []string{"job=bytes", fmt.Sprintf("attempt_timeout_ns=%d", o.AttemptTimeout)}
		if payload.JSON {
			words[0] = "job=json"
		}
		if o.AttemptsMax != 0 {
			words = append(words, fmt.Sprintf("attempts_max=%d", o.AttemptsMax))
		}
	}
	if c.Shutdown != 0 {
		words = append(words, fmt.Sprintf("shutdown_ns=%d", c.Shutdown))
	}
	return strings.Join(words, " "), payload.Data, nil
}

// rights returns them as the engine takes them: empty unless the child is a job that states some.
func (c Child) rights() string {
	if c.job == nil {
		return ""
	}
	rights := jobRights{c.job.Allow, c.job.Secrets, c.job.Paths}
	if !rights.areStated() {
		return ""
	}
	text, _ := json.Marshal(rights) // lists of strings cannot fail
	return string(text)
}

// childLists has one entry in each list for the children on all levels.
type childLists struct {
	names, kinds []string
	apiSupervisorOptions
}

func (l *childLists) add(prefix string, children ...Child) error {
	for _, c := range children {
		settings, payload, err := c.settings()
		if err != nil {
			return err
		}
		l.names, l.kinds = append(l.names, prefix+c.Name), append(l.kinds, c.Kind)
		l.restarts, l.tags = append(l.restarts, string(c.Restart)), append(l.tags, strings.Join(c.Tags, " "))
		l.where, l.settings = append(l.where, c.Where), append(l.settings, settings)
		l.payloads, l.rights = append(l.payloads, payload), append(l.rights, c.rights())
		if err := l.add(prefix+c.Name+"/", c.children...); err != nil {
			return err
		}
	}
	return nil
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

// Supervise starts the children in order, and restarts them when they fail, exit or lose their host. It does not wait
// for a child that is a job, or for the children after one. Errors: ErrAlreadyExists, ErrNotFound (no host fits), ErrRemote.
func (d *Daemons) Supervise(
	ctx context.Context, name string, children []Child, o SupervisorOptions,
) (*DaemonGroup, error) {
	var l childLists
	if err := l.add("", children...); err != nil {
		return nil, err
	}
	return d.groupHandle(apiDaemonSupervise(ctx, d.node, name, l.names, l.kinds, o, l.apiSupervisorOptions))
}

// Add starts a further child of a supervisor. The name "INNER/NAME" gives it to the nested supervisor INNER.
func (g *DaemonGroup) Add(ctx context.Context, child Child) error {
	if err := g.checkCurrent(); err != nil {
		return err
	}
	var l childLists
	if err := l.add("", child); err != nil {
		return err
	}
	_, err := apiDaemonSupervisorAdd(ctx, g.node, g.name, l.names, l.kinds, apiSupervisorAddOptions{
		restarts: l.restarts, tags: l.tags, where: l.where, settings: l.settings, payloads: l.payloads, life: g.life,
		rights: l.rights,
	})
	return err
}

// Remove shuts down the child that was added by this name, and deletes it with its state and its own children.
func (g *DaemonGroup) Remove(ctx context.Context, child string) error {
	if err := g.checkCurrent(); err != nil {
		return err
	}
	return apiDaemonSupervisorRemove(ctx, g.node, g.name, child, g.life)
}

// Link links two daemons: when one exits for any reason but "normal", so does the other. For a job, other is
// its LinkName.
func (h *DaemonHandle) Link(ctx context.Context, other string) error {
	return apiDaemonLink(ctx, h.node, h.name, other, apiDaemonLinkOptions{life: h.life})
}

// LinkTrapping is like Link, but this daemon gets OnExit instead of exiting.
func (h *DaemonHandle) LinkTrapping(ctx context.Context, other string) error {
	return apiDaemonLink(ctx, h.node, h.name, other, apiDaemonLinkOptions{trap: true, life: h.life})
}

// Unlink removes a link in both directions.
func (h *DaemonHandle) Unlink(ctx context.Context, other string) error {
	return apiDaemonUnlink(ctx, h.node, h.name, other, apiFleetOptions{life: h.life})
}

// Monitor calls this daemon's OnExit when the other exits.
func (h *DaemonHandle) Monitor(ctx context.Context, other string) error {
	return apiDaemonMonitor(ctx, h.node, h.name, other, apiFleetOptions{life: h.life})
}

// Demonitor removes a monitor.
func (h *DaemonHandle) Demonitor(ctx context.Context, other string) error {
	return apiDaemonDemonitor(ctx, h.node, h.name, other, apiFleetOptions{life: h.life})
}

// LinkName is the name by which links and monitors refer to the job.
func (j *Job) LinkName() string { return j.ID + ".job" }

// Link links the job to a daemon, or to the LinkName of a job. When one exits for any reason but "normal", so does the
// other. A job is then cancelled.
func (j *Job) Link(ctx context.Context, other string) error {
	return apiDaemonLink(ctx, j.node, j.LinkName(), other, apiDaemonLinkOptions{})
}

// LinkTrapping is like Link, but this workflow gets the signal "exit" instead of being cancelled.
func (j *Job) LinkTrapping(ctx context.Context, other string) error {
	return apiDaemonLink(ctx, j.node, j.LinkName(), other, apiDaemonLinkOptions{trap: true})
}

// Unlink removes a link in both directions.
func (j *Job) Unlink(ctx context.Context, other string) error {
	return apiDaemonUnlink(ctx, j.node, j.LinkName(), other, apiFleetOptions{})
}

// Monitor sends this workflow the signal "exit", with name, reason and message, when the other exits.
func (j *Job) Monitor(ctx context.Context, other string) error {
	return apiDaemonMonitor(ctx, j.node, j.LinkName(), other, apiFleetOptions{})
}

// Demonitor removes a monitor.
func (j *Job) Demonitor(ctx context.Context, other string) error {
	return apiDaemonDemonitor(ctx, j.node, j.LinkName(), other, apiFleetOptions{})
}

// Kill makes the daemon exit with the reason "killed". Its state is kept.
func (h *DaemonHandle) Kill(ctx context.Context, message string) error {
	return apiDaemonKill(ctx, h.node, h.name, message, h.life)
}

// Resume starts a daemon that has exited, with its state.
func (h *DaemonHandle) Resume(ctx context.Context) error {
	return apiDaemonResume(ctx, h.node, h.name, h.life)
}

// Exits monitors the daemon from this program. If it has exited, that exit comes first; the last is "stopped". The
// context applies only to opening the stream.
func (h *DaemonHandle) Exits(ctx context.Context) (*Stream[DaemonExitInfo], error) {
	handle, err := apiDaemonExitsOpen(ctx, h.node, h.name, h.life)
	if err != nil {
		return nil, err
	}
	stream := newStream(func(ctx context.Context) ([]DaemonExitInfo, error) {
		exits, err := apiDaemonExitsNext(ctx, handle)
		return convertAll(exits, toDaemonExitInfo), err
	}, handle.close)
	stream.finite = defaultsOf(h.node.defaults).uniformEndings
	return stream, nil
}
