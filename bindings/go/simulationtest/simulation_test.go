//go:build aspensim && go1.25

//go:debug asynctimerchan=0
package simulationtest

import (
	"aspen"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func simulate(t *testing.T, seeds string, test func(context.Context, *aspen.Simulation) error) string {
	t.Setenv("ASPEN_SIM_TIMELINES", t.TempDir())
	if err := aspen.Simulate(t, aspen.SimulationOptions{Seeds: seeds}, test); err != nil {
		return err.Error()
	}
	return ""
}

func TestDefaultsLastForOneSimulation(t *testing.T) {
	t.Setenv("ASPEN_DEFAULTS", "0.2")
	for _, row := range []struct{ stated, want string }{{"0.4", "0.4"}, {"", "0.2"}} {
		options := aspen.SimulationOptions{Seeds: "1", Defaults: row.stated}
		err := aspen.Simulate(t, options, func(ctx context.Context, sim *aspen.Simulation) error {
			node, err := sim.Connect(ctx)
			if err == nil && node.Defaults() != row.want {
				t.Errorf("got %s, want %s", node.Defaults(), row.want)
			}
			return err
		})
		if err != nil {
			t.Error(err)
		}
	}
}

func TestAWorkflowSleepsThroughACrash(t *testing.T) {
	const month = 30 * 24 * time.Hour
	report := simulate(t, "1", func(ctx context.Context, sim *aspen.Simulation) error {
		var starts atomic.Int32
		host := sim.Start("worker", func(ctx context.Context, node *aspen.Node) error {
			start := starts.Add(1)
			_, err := node.Jobs().Workflow(ctx, "month", aspen.JobWorkerOptions{},
				func(_ context.Context, flow *aspen.Workflow) (any, error) { return start, flow.Sleep(month) })
			return err
		})
		client, err := sim.Connect(ctx)
		if err != nil {
			return err
		}
		began := time.Now()
		job, err := client.Jobs().Submit(ctx, "month", nil)
		if err != nil {
			return err
		}
		time.Sleep(time.Hour)
		sim.Crash(host, time.Minute)
		early, cancel := context.WithTimeout(ctx, 24*time.Hour)
		defer cancel()
		var start int
		if err := job.Result(early, &start); !errors.Is(err, aspen.ErrDeadlineExceeded) {
			return fmt.Errorf("after a day: %v", err)
		}
		err = job.Result(ctx, &start)
		if late := time.Since(began) - month; err != nil || start != 2 || late < 0 || late > 5*time.Second {
			return fmt.Errorf("start %d, %v late: %v", start, late, err)
		}
		return nil
	})
	if report != "" {
		t.Fatal(report)
	}
}

func TestAWorkflowRacesBranchesUnderFaults(t *testing.T) {
	race := func(_ context.Context, flow *aspen.Workflow) (any, error) {
		offer := func(delay time.Duration) *aspen.Handle[string] {
			return aspen.Spawn(flow, func(flow *aspen.Workflow) (string, error) {
				if err := flow.Sleep(delay); err != nil {
					return "", err
				}
				return aspen.StepWith(flow, "quote", func(ctx context.Context) (string, error) {
					if time.Sleep(time.Second); aspen.CurrentStep(ctx).Attempt == 1 {
						return "", errors.New("busy")
					}
					return delay.String(), nil
				}, aspen.StepOptions[string]{Policy: aspen.StepPolicy{AttemptsMax: 100}})
			})
		}
		offers := []*aspen.Handle[string]{offer(24 * time.Hour), offer(5 * time.Second)}
		first, err := flow.Select(offers[0], offers[1])
		if err != nil {
			return nil, err
		}
		return offers[first].Result()
	}
	report := simulate(t, "1..3", func(ctx context.Context, sim *aspen.Simulation) error {
		sim.Start("worker", func(ctx context.Context, node *aspen.Node) error {
			_, err := node.Jobs().Workflow(ctx, "race", aspen.JobWorkerOptions{OnChange: aspen.PauseOnChange}, race)
			return err
		})
		client, err := sim.Connect(ctx)
		if err != nil {
			return err
		}
		job, err := client.Jobs().SubmitWith(ctx, "race", nil, aspen.SubmitOptions{JobOptions: aspen.JobOptions{AttemptsMax: 100}})
		if err != nil {
			return err
		}
		sim.Faults("all")
		time.Sleep(15 * time.Second)
		sim.Faults("none")
		if winner, err := aspen.ResultAs[string](ctx, job); winner != "5s" {
			return fmt.Errorf("the winner is %q: %v", winner, err)
		}
		return nil
	})
	if report != "" {
		t.Fatal(report)
	}
}

func TestASeedHasTheSameFaults(t *testing.T) {
	faults := func(seed string) (lines []string) {
		report := simulate(t, seed, func(ctx context.Context, sim *aspen.Simulation) error {
			sim.Start("idle", func(context.Context, *aspen.Node) error { return nil })
			sim.Faults("all")
			time.Sleep(10 * time.Second)
			return errors.New("for the timeline")
		})
		var timeline struct{ Events []struct{ Kind, Text string } }
		data, err := os.ReadFile(regexp.MustCompile(`timeline: (\S+)`).FindStringSubmatch(report)[1])
		if err != nil || json.Unmarshal(data, &timeline) != nil {
			t.Fatal(report, err)
		}
		for _, event := range timeline.Events {
			if event.Kind == "fault" {
				lines = append(lines, event.Text)
			}
		}
		return lines
	}
	const numbers = ":1,2,3,4,5,6,7,8"
	first, again, other := faults("1"+numbers), faults("1"+numbers), faults("2"+numbers)
	if len(first) == 0 || !slices.Equal(first, again) || slices.Equal(first, other) {
		t.Fatal(first, again, other)
	}
}

func TestTheExhaustiveSearchFindsAnOrderThatReplays(t *testing.T) {
	test := func(ctx context.Context, sim *aspen.Simulation) error {
		client, err := sim.Connect(ctx)
		if err != nil {
			return err
		}
		stored := make(chan string)
		for _, key := range []string{"a", "b", "c"} {
			go func(key string) {
				_, _ = client.KV().Put(ctx, []byte(key), nil)
				stored <- key
			}(key)
		}
		if <-stored+<-stored+<-stored == "cba" {
			return errors.New("backwards")
		}
		return nil
	}
	report := simulate(t, "exhaustive", test)
	order := regexp.MustCompile(`order:\S+`).FindString(report)
	if order == "" || !strings.Contains(simulate(t, order, test), "backwards") {
		t.Fatal(report)
	}
}

func TestLeaksFail(t *testing.T) {
	for want, test := range map[string]func(context.Context, *aspen.Simulation) error{
		"goroutines are still blocked": func(context.Context, *aspen.Simulation) error {
			go func() { <-make(chan int) }()
			return nil
		},
		"leaked handles: node (1)": func(ctx context.Context, _ *aspen.Simulation) error {
			_, err := aspen.Connect(ctx, "")
			return err
		},
		"there is no host 7": func(_ context.Context, sim *aspen.Simulation) error {
			sim.Crash(7, 0)
			return nil
		},
	} {
		if report := simulate(t, "1:none", test); !strings.Contains(report, want) {
			t.Errorf("want %q in %q", want, report)
		}
	}
}
