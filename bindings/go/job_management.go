//go:build cgo

package aspen

import (
	"context"
	"time"
)

// JobListOptions select jobs. The zero value selects all, by kind and number.
type JobListOptions struct {
	Kind, State   string
	Limit         uint32    // with an Order: 1,000 by default, and at most 10,000
	Since, Before time.Time // of the submission
	Order         string    // "newest" or "oldest" first, across kinds
}

// PurgeOptions select finished jobs. The zero value selects all.
type PurgeOptions struct {
	State  string    // succeeded, failed or cancelled
	Before time.Time // only jobs that finished earlier
}

// ListWith is List with a limit, a span of time and an order.
func (j *Jobs) ListWith(ctx context.Context, o JobListOptions) ([]JobInfo, error) {
	left := o.Limit
	return jobPages(func(last apiJobsInfo) ([]apiJobsInfo, error) {
		if o.Limit != 0 && left == 0 {
			return nil, nil
		}
		page, err := apiJobsFind(ctx, j.node, o.Kind, o.State, last.id, o, left)
		if o.Limit != 0 {
			left -= uint32(len(page))
		}
		return page, err
	}, toJobInfo)
}

// Pause stops handing the kind's jobs to workers. Running ones finish. It returns false if it was paused already.
func (j *Jobs) Pause(ctx context.Context, kind string) (bool, error) {
	result, err := apiJobsPause(ctx, j.node, kind)
	return result.changed, err
}

// Resume ends the kind's pause. It returns false if it was not paused.
func (j *Jobs) Resume(ctx context.Context, kind string) (bool, error) {
	result, err := apiJobsResume(ctx, j.node, kind)
	return result.changed, err
}

// Purge deletes the kind's finished jobs with their logs and results, and returns how many.
func (j *Jobs) Purge(ctx context.Context, kind string, o PurgeOptions) (int, error) {
	result, err := apiJobsPurge(ctx, j.node, kind, o)
	return int(result.jobs), err
}

// Retry runs a failed, cancelled or paused job again. Errors: ErrInvalidArgument for any other job.
func (j *Job) Retry(ctx context.Context) error { return apiJobsRetry(ctx, j.node, j.ID) }

// Failures returns the errors and stack traces of the job's last 20 attempts, oldest first.
func (j *Job) Failures(ctx context.Context) ([]JobFailure, error) {
	failures, err := apiJobsFailures(ctx, j.node, j.ID)
	return convertAll(failures, toJobFailure), err
}
