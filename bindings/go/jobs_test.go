package aspen

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"
)

func TestAHandlerInTheProcessGetsNoJobWithRights(t *testing.T) {
	everywhere(t, func(t *testing.T, client, host *Node) {
		ctx, jobs := background(t), client.Jobs()
		confined := []*Job{
			must(jobs.SubmitWith(ctx, "confined", 1, SubmitOptions{Allow: []string{"kv-read:ci/"}, Paths: []string{"/srv"}})),
			must(jobs.SubmitWith(ctx, "confined", 2, SubmitOptions{Allow: []string{}})),
		}
		nothing := func(context.Context, *JobAttempt) (any, error) { return 0, nil }
		worker := must(host.Jobs().Worker(ctx, "confined", JobWorkerOptions{}, nothing))
		wantEqual(t, must(jobs.Submit(ctx, "confined", 3)).Result(ctx, nil), nil)
		for _, job := range confined {
			wantEqual(t, must(job.Info(ctx)).State, "ready")
		}
		_, err := jobs.SubmitWith(ctx, "confined", 4, SubmitOptions{Secrets: []string{"prod/db"}})
		wantCode(t, err, ErrInvalidArgument)
		worker.Close()
		<-worker.Done()
	})
}

func TestJobsReturnResultsAndAreCancelled(t *testing.T) {
	everywhere(t, func(t *testing.T, client, host *Node) {
		ctx, jobs, waiting := background(t), client.Jobs(), make(chan struct{})
		double := func(ctx context.Context, job *JobAttempt) (any, error) {
			var number int
			if job.Payload.Decode(&number) != nil {
				close(waiting)
				<-ctx.Done()
			}
			job.Log("hello")
			return 2 * number, nil
		}
		worker := must(host.Jobs().Worker(ctx, "double", JobWorkerOptions{}, double))
		job, result := must(jobs.Submit(ctx, "double", 21)), 0
		wantEqual(t, job.Result(ctx, &result), nil)
		wantEqual(t, []any{result, must(job.Logs(ctx, 0))[0].Text}, []any{42, "hello"})
		job = must(jobs.Submit(ctx, "double", []byte("wait")))
		<-waiting
		wantEqual(t, must(job.Cancel(ctx)), true)
		wantCode(t, job.Result(ctx, nil), ErrCancelled)
		worker.Close()
		<-worker.Done()
		wantEqual(t, must(jobs.List(ctx, "", "cancelled"))[0].ID, job.ID)

		wantEqual(t, jobs.Schedule(ctx, "report", nil, ScheduleOptions{Cron: "0 9 * * mon", TimeZone: "Asia/Tokyo"}), nil)
		wantEqual(t, must(jobs.Schedules(ctx))[0].Next, must(jobs.CronTicks(ctx, "0 0 * * 1", "", time.Now(), 1))[0])
		wantEqual(t, jobs.Hook(ctx, "changed", HookOptions{Prefix: []byte("a/")}), nil)
		wantEqual(t, must(jobs.Hooks(ctx))[0].Prefix, []byte("a/"))
	})
}

func TestAFailedJobKeepsItsStackAndIsRetriedHandedBackAndPurged(t *testing.T) {
	everywhere(t, func(t *testing.T, client, host *Node) {
		ctx, jobs, started := background(t), client.Jobs(), make(chan map[string]string)
		headers := map[string]string{"tenant": "shop"}
		once := SubmitOptions{JobOptions: JobOptions{AttemptsMax: 1}, Headers: headers}
		job := must(jobs.SubmitWith(ctx, "mail", nil, once))
		send := func(ctx context.Context, job *JobAttempt) (any, error) {
			if job.Attempt == 1 {
				panic("smtp refused")
			}
			started <- job.Headers
			<-ctx.Done()
			return nil, ctx.Err()
		}
		worker := must(host.Jobs().Worker(ctx, "mail", JobWorkerOptions{}, send))
		wantCode(t, job.Result(ctx, nil), ErrRemote)
		failure := must(job.Failures(ctx))[0]
		wantEqual(t, failure.Error, "panic: smtp refused")
		wantEqual(t, strings.Contains(failure.Trace, "jobs_test.go"), true)
		wantEqual(t, job.Retry(ctx), nil)
		wantEqual(t, <-started, headers)
		grace, stop := context.WithTimeout(ctx, time.Millisecond)
		defer stop()
		wantEqual(t, must(worker.Drain(grace)), 1)
		later := must(jobs.Submit(ctx, "mail", nil))
		listed := must(jobs.ListWith(ctx, JobListOptions{Kind: "mail", Limit: 1}))
		wantEqual(t, []any{len(listed), listed[0].State, listed[0].Attempt}, []any{1, "ready", uint32(1)})
		wantEqual(t, []bool{must(jobs.Pause(ctx, "mail")), must(jobs.Resume(ctx, "mail"))}, []bool{true, true})
		must(later.Cancel(ctx))
		wantEqual(t, must(jobs.Purge(ctx, "mail", PurgeOptions{})), 1)
	})
}

func TestWorkflowResumesAfterASleepAndCompensatesInReverse(t *testing.T) {
	everywhere(t, func(t *testing.T, client, host *Node) {
		ctx, calls := background(t), make(chan string, 10)
		must(host.Jobs().Workflow(ctx, "trip", JobWorkerOptions{}, func(_ context.Context, flow *Workflow) (any, error) {
			for _, name := range []string{"flight", "hotel"} {
				book := func() (string, error) { calls <- name; return "no " + name, nil }
				if _, err := Step(flow, name, book, func(value string) error { calls <- value; return nil }); err != nil {
					return nil, err
				}
				if err := flow.Sleep(time.Millisecond); err != nil {
					return nil, err
				}
			}
			return nil, &PermanentError{errors.New("no car")}
		}))
		wantCode(t, must(client.Jobs().Submit(ctx, "trip", nil)).Result(ctx, nil), ErrRemote)
		wantEqual(t, len(calls), 4)
		wantEqual(t, []string{<-calls, <-calls, <-calls, <-calls}, []string{"flight", "hotel", "no hotel", "no flight"})
	})
}

func TestCompensationGetsTheRecordedValueAndItsFailureIsReported(t *testing.T) {
	everywhere(t, func(t *testing.T, client, host *Node) {
		ctx := background(t)
		must(host.Jobs().Workflow(ctx, "trip", JobWorkerOptions{}, func(_ context.Context, flow *Workflow) (any, error) {
			book := func() ([]string, error) { return []string{"flight"}, nil }
			must(Step(flow, "book", book, func(value []string) error { return errors.New(value[0]) }))[0] = "changed"
			panic("no car")
		}))
		once := SubmitOptions{JobOptions: JobOptions{AttemptsMax: 1}}
		err := must(client.Jobs().SubmitWith(ctx, "trip", nil, once)).Result(ctx, nil)
		wantCode(t, err, ErrRemote)
		_, cause, _ := strings.Cut(err.Error(), "compensation failed: ")
		wantEqual(t, cause, `error: flight; it began because: panic: no car; not compensated: step "book"`)
	})
}
