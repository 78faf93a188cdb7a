//go:build cgo

package aspen

import (
	"context"
	"time"
)

// ScheduleOptions describe a schedule, which has either Every or Cron.
type ScheduleOptions struct {
	JobOptions
	Name     string // among the kind's schedules: "default" if empty
	Every    time.Duration
	Cron     string
	TimeZone string // of Cron, such as Europe/Berlin: UTC if empty
	Missed   string // how the ticks of an outage fire: "once" (the default), "skip" or "all"
	Overlap  string // a tick while the last job is unfinished: "allow" (the default) or "skip"
	// Unless all three are nil, the job gets only these rights, as in SubmitOptions.
	Allow, Secrets, Paths []string
}

// HookOptions describe a hook, which watches the members if Members is set, and otherwise the keys with Prefix.
type HookOptions struct {
	JobOptions
	Name    string // among the kind's hooks: "default" if empty
	Prefix  []byte
	Members bool
}

func triggerName(name string) string {
	if name == "" {
		return "default"
	}
	return name
}

// Schedule creates or replaces a schedule, which submits a job at each tick.
func (j *Jobs) Schedule(ctx context.Context, kind string, payload any, o ScheduleOptions) error {
	body, err := encodeJobValue(payload)
	if err != nil {
		return err
	}
	return apiJobsScheduleSet(ctx, j.node, kind, triggerName(o.Name), body.Data, body.JSON, o,
		jobRights{o.Allow, o.Secrets, o.Paths}.areStated())
}

// Unschedule removes a schedule. Error: ErrNotFound.
func (j *Jobs) Unschedule(ctx context.Context, kind, name string) error {
	return apiJobsScheduleRemove(ctx, j.node, kind, triggerName(name))
}

// Schedules returns all schedules, by kind and name.
func (j *Jobs) Schedules(ctx context.Context) ([]ScheduleInfo, error) {
	return jobPages(func(last apiJobsScheduleInfo) ([]apiJobsScheduleInfo, error) {
		return apiJobsSchedules(ctx, j.node, last.kind, last.name)
	}, toScheduleInfo)
}

// CronTicks returns the first count times after after that cron matches.
func (j *Jobs) CronTicks(ctx context.Context, cron, timeZone string, after time.Time,
	count uint32) ([]time.Time, error) {
	ticks, err := apiJobsCronTicks(ctx, j.node, cron, timeZone, after.UnixMilli()|1, count) // 0 would mean now
	return convertAll(ticks, func(t apiJobsTick) time.Time { return apiTime(t.timeMs) }), err
}

// Hook creates or replaces a hook, which submits a job for each change that it watches.
func (j *Jobs) Hook(ctx context.Context, kind string, o HookOptions) error {
	return apiJobsHookSet(ctx, j.node, kind, triggerName(o.Name), o.Prefix, o.Members, o)
}

// Unhook removes a hook. Error: ErrNotFound.
func (j *Jobs) Unhook(ctx context.Context, kind, name string) error {
	return apiJobsHookRemove(ctx, j.node, kind, triggerName(name))
}

// Hooks returns all hooks, by kind and name.
func (j *Jobs) Hooks(ctx context.Context) ([]HookInfo, error) {
	hooks, err := apiJobsHooks(ctx, j.node)
	return convertAll(hooks, toHookInfo), err
}
