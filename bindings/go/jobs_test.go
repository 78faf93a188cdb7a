package aspen

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"
)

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
		wantEqual(t, cause, "error: flight; it began because: panic: no car")
	})
}
