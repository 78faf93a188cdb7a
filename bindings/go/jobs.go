//go:build cgo

package aspen

import (
	"context"
	"time"
)

// Jobs are the jobs of the network. A payload or result of type []byte travels raw, anything else as JSON.
type Jobs struct{ node *Node }

// Jobs returns the jobs of the network.
func (n *Node) Jobs() *Jobs { return &Jobs{n} }

// JobOptions are the options of a job, and of the jobs of a schedule or a hook. The zero value has the defaults.
type JobOptions struct {
	Priority       int           // -100 to 100; higher runs first
	Tags           []string      // only a worker that has all of them runs the job
	AttemptsMax    uint32        // failed attempts before the job fails: 3 by default
	Backoff        time.Duration // before the first retry: 1 s by default, then doubling
	AttemptTimeout time.Duration // after so long an attempt fails
	Retention      time.Duration // how long the finished job is kept: a day by default
}

// SubmitOptions are the options of a job that a program submits.
type SubmitOptions struct {
	JobOptions
	Delay   time.Duration
	DedupID string            // while a job with this id is retained, it is returned instead
	After   []string          // the ids of jobs that must succeed first
	Headers map[string]string // passed to the handler
	// ActiveID is unique among the kind's unfinished jobs. While one has it, that one is returned instead.
	ActiveID string
	// Signal goes to the returned job in the same write, unless it is nil.
	Signal *Signal
	// Unless all three are nil, the job gets only these rights, and only a worker that enforces them takes it.
	Allow   []string // permissions, as for a ticket
	Secrets []string // each VARIABLE=VAULT/NAME
	Paths   []string // each PATH or PATH:rw
}

type jobRights struct {
	Allow   []string `json:"allow,omitempty"`
	Secrets []string `json:"secrets,omitempty"`
	Paths   []string `json:"paths,omitempty"`
}

func (r jobRights) areStated() bool { return r.Allow != nil || r.Secrets != nil || r.Paths != nil }

// A Signal is what Job.Signal sends.
type Signal struct {
	Name  string
	Value any
}

// sent returns the options with the headers that the interceptors have left.
func (o SubmitOptions) sent(out outgoing) (SubmitOptions, apiJobsSubmitOptions, error) {
	o.Headers = out.headers
	own := apiJobsSubmitOptions{after: o.After, headersOptional: out.optional}
	own.confined = jobRights{o.Allow, o.Secrets, o.Paths}.areStated()
	if o.Signal == nil {
		return o, own, nil
	}
	if o.Signal.Name == "" {
		return o, own, localError(ErrInvalidArgument, "the signal name is empty")
	}
	body, err := encodeJobValue(o.Signal.Value)
	own.signalName, own.signalValue, own.signalJson = o.Signal.Name, body.Data, body.JSON
	return o, own, err
}

// A Job is a handle to a job. Its methods return ErrNotFound once the job's retention has ended.
type Job struct {
	ID   string
	node *Node
}

func encodeJobValue(value any) (Body, error) {
	body, err := encodeBody(value)
	return toBody(body), err
}

// jobPages calls fetch with the last item so far, at first with a zero one, until a page is empty.
func jobPages[From, To any](fetch func(last From) ([]From, error), convert func(From) To) (all []To, err error) {
	var none From
	page, err := fetch(none)
	for ; len(page) > 0; page, err = fetch(page[len(page)-1]) {
		all = append(all, convertAll(page, convert)...)
	}
	return all, err
}

// Submit returns once the job is durable.
func (j *Jobs) Submit(ctx context.Context, kind string, payload any) (*Job, error) {
	return j.SubmitWith(ctx, kind, payload, SubmitOptions{})
}

// SubmitWith is Submit with options.
func (j *Jobs) SubmitWith(ctx context.Context, kind string, payload any, o SubmitOptions) (*Job, error) {
	jobs, err := j.SubmitMany(ctx, kind, []any{payload}, o)
	if err != nil {
		return nil, err
	}
	return jobs[0], nil
}

// SubmitMany submits up to 1,000 jobs of 1 MiB in total: all of them, or none.
func (j *Jobs) SubmitMany(ctx context.Context, kind string, payloads []any, o SubmitOptions) ([]*Job, error) {
	encoded, json := make([][]byte, len(payloads)), false
	for i, payload := range payloads {
		body, err := encodeJobValue(payload)
		if err != nil {
			return nil, err
		}
		if i > 0 && body.JSON != json {
			return nil, localError(ErrInvalidArgument, "the payloads of one call must be all bytes or all JSON values")
		}
		encoded[i], json = body.Data, body.JSON
	}
	op := Operation{Kind: OperationJobSubmit, Name: kind, Headers: o.Headers, Count: len(payloads)}
	jobs, err := sendFor(ctx, j.node, op, func(ctx context.Context, out outgoing) ([]apiJobsSubmitted, error) {
		given, own, err := o.sent(out)
		if err != nil {
			return nil, err
		}
		return apiJobsSubmit(ctx, j.node, kind, encoded, json, given, own)
	})
	return convertAll(jobs, func(job apiJobsSubmitted) *Job { return j.Get(job.id) }), err
}

// Get returns a handle to the job with this id.
func (j *Jobs) Get(id string) *Job { return &Job{id, j.node} }

// List returns the retained jobs by kind and number. An empty kind or state means all.
func (j *Jobs) List(ctx context.Context, kind, state string) ([]JobInfo, error) {
	return jobPages(func(last apiJobsInfo) ([]apiJobsInfo, error) {
		return apiJobsList(ctx, j.node, kind, state, last.id)
	}, toJobInfo)
}

// Kinds returns the counts of each kind.
func (j *Jobs) Kinds(ctx context.Context) ([]JobKindInfo, error) {
	return jobPages(func(last apiJobsKindInfo) ([]apiJobsKindInfo, error) {
		return apiJobsKinds(ctx, j.node, last.name)
	}, toJobKindInfo)
}

// Result waits until the job or ctx ends, and stores the result as Body.Decode does; a nil into discards it. Errors:
// ErrRemote if the job failed, ErrCancelled.
func (j *Job) Result(ctx context.Context, into any) error {
	value, err := j.await(ctx)
	if err != nil || into == nil {
		return err
	}
	return Body{value.data, value.json}.Decode(into)
}

// Cancel cancels the job and its handler's context. It returns false if the job had ended or was ending.
func (j *Job) Cancel(ctx context.Context) (bool, error) {
	result, err := apiJobsCancel(ctx, j.node, j.ID)
	return result.changed, err
}

// Terminate ends the job as cancelled, at once and without compensations. It needs no worker. It returns false if the
// job had ended.
func (j *Job) Terminate(ctx context.Context, reason string) (bool, error) {
	result, err := apiJobsTerminate(ctx, j.node, j.ID, reason)
	return result.changed, err
}

// Info returns the job's state, progress and payload.
func (j *Job) Info(ctx context.Context) (JobInfo, error) {
	info, err := apiJobsGet(ctx, j.node, j.ID)
	return toJobInfo(info), err
}

// Logs returns those of the last 1,000 lines of the job's log whose number is above after.
func (j *Job) Logs(ctx context.Context, after uint64) ([]JobLogLine, error) {
	lines, err := apiJobsLogs(ctx, j.node, j.ID, after)
	return convertAll(lines, toJobLogLine), err
}
