package aspen

import (
	"bufio"
	"context"
	flags "flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"sort"
	"strings"
	"syscall"
	"testing"
	"time"
)

func startApp(t *testing.T, app *App, node *Node) {
	t.Helper()
	wantEqual(t, app.Start(background(t), node), nil)
	t.Cleanup(func() { app.Stop(background(t)) })
}

func TestAppServesEveryKindOfHandler(t *testing.T) {
	ctx, node := background(t), embedded(t)
	events := make(chan string, 16)
	note := func(event string) func(context.Context) error {
		return func(context.Context) error { events <- event; return nil }
	}
	var app App
	app.OnStart(note("start"))
	app.OnStop(note("last"))
	app.OnStop(note("first"))
	app.Method("math.double", Unary(func(_ context.Context, n int) (int, error) { return 2 * n, nil }))
	app.Workflow("square", TypedWorkflow(func(_ context.Context, flow *Workflow, n int) (int, error) {
		return Step(flow, "multiply", func() (int, error) { return n * n, nil }, nil)
	}))
	app.Consumer("mail", TypedItem(func(ctx context.Context, _ *QueueItem, to string) error { return note(to)(ctx) }))
	app.Subscriber("news/*", OnValue(func(ctx context.Context, message Message, n int) error {
		return note(fmt.Sprint(message.Channel, " ", 14/n))(ctx)
	}))
	startApp(t, &app, node)

	doubled, err := CallAs[int](ctx, app.Node(), "math.double", 4)
	wantEqual(t, []any{doubled, err}, []any{8, nil})
	job, err := node.Jobs().Submit(ctx, "square", 4)
	wantEqual(t, err, nil)
	squared, err := ResultAs[int](ctx, job)
	wantEqual(t, []any{squared, err}, []any{16, nil})
	_, err = node.Queue("mail", QueueOptions{}).Put(ctx, []byte(`"ada"`))
	wantEqual(t, err, nil)
	wantEqual(t, []string{<-events, <-events}, []string{"start", "ada"})
	// The first does not decode, and the second makes the handler panic.
	wantEqual(t, node.PublishMany(ctx, "news/a", [][]byte{[]byte(`"x"`), []byte("0"), []byte("2")}), nil)
	app.Stop(ctx)
	wantEqual(t, []string{<-events, <-events, <-events}, []string{"news/a 7", "first", "last"})
	wantEqual(t, app.Wait(ctx), nil)
}

func TestAppRefusesMistakesAndAFailedStartLeavesNothingRunning(t *testing.T) {
	ctx, node := background(t), embedded(t)
	panics := func(text string, declare func()) {
		t.Helper()
		defer func() {
			if got := fmt.Sprint(recover()); !strings.Contains(got, text) {
				t.Errorf("the panic is %q, want %q", got, text)
			}
		}()
		declare()
	}
	echo := Unary(func(_ context.Context, n int) (int, error) { return n, nil })
	idle := func(context.Context, *JobAttempt) (any, error) { return nil, nil }
	var app App
	app.Method("first.echo", echo)
	app.Job("twice", idle)
	panics("declared twice", func() { app.Job("twice", idle) })
	panics("declared twice", func() { app.Method("first.echo", echo) })
	panics("service.method", func() { app.Method("plain", echo) })
	panics("not nil", func() { app.Subscriber("news", OnMessage(nil)) })
	startApp(t, &app, node)
	panics("is running", func() { app.Job("late", idle) })
	wantCode(t, app.Start(ctx, node), ErrInvalidArgument)
	app.Stop(ctx)

	app.Job("", idle)
	if err := app.Start(ctx, node); err == nil || !strings.Contains(err.Error(), "while starting job") {
		t.Fatalf("got %v", err)
	}
	_, err := node.Serve(ctx, "first", Methods{"echo": echo})
	wantEqual(t, err, nil)
}

func TestAppStopFinishesWhatItCanAndHandsBackTheRest(t *testing.T) {
	ctx, node := background(t), embedded(t)
	begun, finish, again := make(chan bool, 4), make(chan int), make(chan string, 2)
	hang := func(ctx context.Context) error { begun <- true; <-ctx.Done(); return ctx.Err() }
	group := SubscribeOptions{Group: "all"}
	var old, fresh App
	old.Method("slow.finish", Unary(func(context.Context, any) (int, error) { begun <- true; return <-finish, nil }))
	old.Job("slow", func(ctx context.Context, _ *JobAttempt) (any, error) { return nil, hang(ctx) })
	old.Consumer("slow", func(ctx context.Context, _ *QueueItem) error { return hang(ctx) })
	old.Subscriber("slow", OnMessage(func(ctx context.Context, _ Message) error { return hang(ctx) }), group)
	startApp(t, &old, node)
	called := make(chan error)
	go func() { called <- node.Call(ctx, "slow.finish", nil, nil) }()
	job, err := node.Jobs().SubmitWith(ctx, "slow", nil, SubmitOptions{JobOptions: JobOptions{AttemptsMax: 1}})
	wantEqual(t, err, nil)
	_, err = node.Queue("slow", QueueOptions{AttemptsMax: 1}).Put(ctx, nil)
	wantEqual(t, err, nil)
	wantEqual(t, node.Publish(ctx, "slow", nil), nil)
	until(t, "the handlers", func() bool { return len(begun) == cap(begun) })

	fresh.Job("slow", func(context.Context, *JobAttempt) (any, error) { return nil, nil })
	fresh.Consumer("slow", func(_ context.Context, i *QueueItem) error { again <- fmt.Sprint(i.Attempt); return nil })
	fresh.Subscriber("slow", OnMessage(func(_ context.Context, m Message) error { again <- string(m.Kind); return nil }), group)
	startApp(t, &fresh, node)
	grace, endGrace := context.WithCancel(ctx)
	defer endGrace()
	go old.Stop(grace)
	until(t, "the withdrawal", func() bool { services, _ := node.Services(ctx); return len(services) == 0 })
	close(finish)
	wantEqual(t, <-called, nil)
	endGrace()
	wantEqual(t, old.Wait(ctx), nil)
	_, err = ResultAs[any](ctx, job)
	wantEqual(t, err, nil)
	until(t, "the item and the message", func() bool { return len(again) == cap(again) })
	redone := []string{<-again, <-again}
	sort.Strings(redone)
	wantEqual(t, redone, []string{"1", "redelivered"})
}

func TestAppStopsByItselfWhenItsTicketIsRevoked(t *testing.T) {
	ctx := background(t)
	_, nodes, ticket := network(t, 1)
	var app App
	app.Job("any", func(context.Context, *JobAttempt) (any, error) { return nil, nil })
	startApp(t, &app, connect(t, ticket))
	_, err := nodes[0].Revoke(ctx, ticket)
	wantEqual(t, err, nil)
	wantCode(t, app.Wait(ctx), ErrPermissionDenied)
}

func TestAppMainSaysWhatIsWrong(t *testing.T) {
	if arguments, isChild := os.LookupEnv("ASPEN_TEST_APP"); isChild {
		var app App
		app.Job("any", func(context.Context, *JobAttempt) (any, error) { return nil, nil })
		os.Args = strings.Fields("shop " + arguments)
		app.Main()
	}
	for arguments, want := range map[string]struct {
		status int
		text   string
	}{
		"":                           {2, `$ASPEN_GRACE is "soon"`},
		"--grace -1":                 {2, "give 0 to 86400 seconds"},
		"--grace 1 --log-level loud": {2, "give debug, info, warn or error"},
		"--grace 1":                  {1, "no ticket"},
	} {
		child := exec.CommandContext(background(t), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), "ASPEN_TEST_APP="+arguments, "ASPEN_TICKET=", "ASPEN_GRACE=soon")
		said, err := child.CombinedOutput()
		if child.ProcessState.ExitCode() != want.status || !strings.Contains(string(said), want.text) {
			t.Errorf("with %q: %v: %s", arguments, err, said)
		}
	}
}

func TestAppMainHandsBackAHungJobAtTheSecondSignal(t *testing.T) {
	if os.Getenv("ASPEN_TEST_APP") != "" {
		var app App
		app.Job("hang", func(context.Context, *JobAttempt) (any, error) {
			fmt.Fprintln(os.Stderr, "begun")
			select {}
		})
		os.Args = []string{"shop", "--tag", "gpu"}
		app.Main()
	}
	ctx := background(t)
	_, nodes, ticket := network(t, 1)
	options := SubmitOptions{JobOptions: JobOptions{AttemptsMax: 1, Tags: []string{"gpu"}}}
	job, err := nodes[0].Jobs().SubmitWith(ctx, "hang", nil, options)
	wantEqual(t, err, nil)
	child := exec.CommandContext(ctx, os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), "ASPEN_TEST_APP=1", "ASPEN_TICKET="+ticket, "ASPEN_GRACE=3600")
	stderr, err := child.StderrPipe()
	wantEqual(t, err, nil)
	wantEqual(t, child.Start(), nil)
	said := ""
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		said += lines.Text() + "\n"
		if lines.Text() == "begun" {
			go func() {
				for child.Process.Signal(syscall.SIGTERM) == nil {
					time.Sleep(50 * time.Millisecond)
				}
			}()
		}
	}
	if err := child.Wait(); err != nil || !strings.Contains(said, "has 3600 s to finish\n") {
		t.Fatalf("%v: %s", err, said)
	}
	info, err := job.Info(ctx)
	wantEqual(t, []any{string(info.State), err}, []any{"ready", nil})
}

func TestAppMainChoosesItsStore(t *testing.T) {
	if arguments, isChild := os.LookupEnv("ASPEN_TEST_APP"); isChild {
		app := App{Store: os.Getenv("ASPEN_TEST_APP_STORE")}
		app.Job("where", func(context.Context, *JobAttempt) (any, error) {
			fmt.Println("ran in", storeTitle(app.OwnStore().Name()))
			return nil, syscall.Kill(os.Getpid(), syscall.SIGTERM)
		})
		app.OnStart(func(ctx context.Context) error { return errorOf(app.OwnStore().Jobs().Submit(ctx, "where", nil)) })
		if strings.Contains(arguments, "own") {
			flags.String("store", "", "the program's own")
		}
		os.Args = strings.Fields("shop " + arguments)
		app.Main()
	}
	ctx := background(t)
	_, nodes, ticket := network(t, 1)
	must(nodes[0].CreateStore(ctx, "a", StoreOptions{}))
	must(nodes[0].CreateStore(ctx, "b", StoreOptions{}))
	for _, row := range []struct{ program, arguments, variable, want string }{
		{"", "", "", "working in the default store.*ran in the default store"},
		{"", "", "a", `working in the store "a".*ran in the store "a"`},
		{"", "--store b", "a", `ran in the store "b"`},
		{"", "--store=", "a", "ran in the default store"},
		{"", "--store own", "a", `ran in the store "a"`},
		{"", "--store new --embedded data", "", `ran in the store "new"`},
		{"", "", "a", "set ASPEN_DEFAULTS=0.2"},
		{"", "--defaults 0.2", "a", "^[^$]*ran in the default store"},
		{"", "--defaults 0.2 --store b", "a", `^[^$]*ran in the store "b"`},
		{"", "--defaults 0.4", "a", `^[^$]*ran in the store "a"`},
		{"", "--defaults 9", "", "use one of 0.2, 0.3"},
		{"b", "", "a", `ASPEN_STORE is "a".*ran in the store "b"`},
		{"b", "--store a", "", `error: --store is "a", but the program names the store "b"`},
	} {
		child := exec.CommandContext(ctx, must(os.Executable()), "-test.run=^"+t.Name()+"$")
		child.Dir = t.TempDir()
		child.Env = append(os.Environ(), "ASPEN_TEST_APP="+row.arguments, "ASPEN_TEST_APP_STORE="+row.program,
			"ASPEN_TICKET="+ticket, "ASPEN_STORE="+row.variable)
		if said, err := child.CombinedOutput(); !regexp.MustCompile("(?s)" + row.want).Match(said) {
			t.Errorf("with %q: %v: %s", row, err, said)
		}
	}
}
