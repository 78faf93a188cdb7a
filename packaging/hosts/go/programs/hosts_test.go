package programs

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"runtime"
	"runtime/pprof"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"aspen"

	"go.uber.org/goleak"
)

var ctx = context.Background()

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func member() *aspen.Node {
	return must(aspen.Found(ctx, aspen.MemberOptions{Dir: "data", Listen: "127.0.0.1:0"}))
}

func use(node *aspen.Node) {
	must(node.KV().Put(ctx, []byte("k"), []byte("v")))
	check(node.Publish(ctx, "news", nil))
	if string(must(node.KV().Get(ctx, []byte("k"))).Value) != "v" {
		panic("the value differs")
	}
}

func echo(_ context.Context, text string) (string, error) { return text, nil }

type daemon struct{}

func (*daemon) Process(context.Context, aspen.DaemonEvent) ([]byte, error) { return nil, nil }
func (*daemon) Snapshot() ([]byte, error)                                  { return nil, nil }
func (*daemon) Restore([]byte) error                                       { return nil }

type actor struct{}

func (*actor) Run(context.Context) error { return nil }

// serve starts one of everything, and keeps no reference.
func serve(node *aspen.Node) {
	must(node.Serve(ctx, "text", aspen.Methods{"echo": aspen.Unary(echo)}))
	must(node.Actors().Register(ctx, "actor", func() any { return &actor{} }))
	must(node.Daemons().Register(ctx, "daemon", func() aspen.Daemon { return &daemon{} }))
	must(node.Daemons().Spawn(ctx, "daemon", "d"))
	must(node.Jobs().Workflow(ctx, "flow", aspen.JobWorkerOptions{}, aspen.TypedWorkflow(
		func(_ context.Context, flow *aspen.Workflow, text string) (string, error) {
			return aspen.Step(flow, "echo", func() (string, error) { return text, nil }, nil)
		})))
	must(node.Queue("items", aspen.QueueOptions{}).Work(ctx, 1, func(context.Context, *aspen.QueueItem) error { return nil }))
	must(node.Lock(ctx, "lock", aspen.LockOptions{}))
	must(node.KV().Grant(ctx, time.Minute)).Keep()
	must(node.Subscribe(ctx, "news"))
}

func call(node *aspen.Node) {
	var reply string
	check(node.Call(ctx, "text.echo", "hello", &reply))
	must(node.Actors().Call(ctx, "actor", "a", "run"))
	must(must(node.Daemons().Get(ctx, "d")).Call(ctx, nil))
	check(must(node.Jobs().Submit(ctx, "flow", "hello")).Result(ctx, &reply))
	must(node.Queue("items", aspen.QueueOptions{}).Put(ctx, nil))
}

func TestProfilingAndSetgidUnderLoad(t *testing.T) {
	node := member()
	var profile bytes.Buffer
	check(pprof.StartCPUProfile(&profile))
	var load sync.WaitGroup
	for range 8 {
		load.Go(func() {
			for range 200 {
				use(node)
				check(syscall.Setgid(os.Getgid()))
			}
		})
	}
	load.Wait()
	pprof.StopCPUProfile()
	check(node.Close(ctx))
	if profile.Len() == 0 {
		t.Fatal("the profile is empty")
	}
}

func TestAChildInheritsNothing(t *testing.T) {
	inherited := func() string {
		descriptors := must(exec.Command("ls", "/proc/self/fd").Output())
		return string(descriptors) + string(must(exec.Command("grep", "-E", "Sig(Blk|Ign)", "/proc/self/status").Output()))
	}
	before := inherited()
	use(member())
	if after := inherited(); after != before {
		t.Fatalf("%s became %s", before, after)
	}
}

func TestAMemberAndAServerWithNoLaterUse(*testing.T) {
	ticket := must(member().Ticket(ctx, time.Hour))
	serve(must(aspen.Connect(ctx, ticket)))
	for range 10 {
		runtime.GC()
		time.Sleep(20 * time.Millisecond)
	}
	call(must(aspen.Connect(ctx, ticket)))
}

func TestChdir(t *testing.T) {
	node := member()
	t.Chdir(t.TempDir())
	for i := range 160 {
		must(node.KV().Put(ctx, []byte{'k', byte(i)}, make([]byte, 1<<19)))
	}
	check(node.Close(ctx))
	if files := must(os.ReadDir(".")); len(files) != 0 {
		t.Fatal(files)
	}
}

func TestGoleak(t *testing.T) {
	if _, err := aspen.Connect(ctx, "no ticket"); err == nil {
		t.Fatal("connected")
	}
	goleak.VerifyNone(t)
	for _, open := range []func() *aspen.Node{member, func() *aspen.Node { return must(aspen.Connect(ctx, "")) }} {
		check(aspen.LogToSlog(nil))
		node := open()
		serve(node)
		call(node)
		check(node.Close(ctx))
		aspen.LogToStderr(aspen.LogOff)
		goleak.VerifyNone(t)
		if _, err := node.Status(ctx); !errors.Is(err, aspen.ErrShutdown) {
			t.Fatal(err)
		}
		goleak.VerifyNone(t)
	}
}

func TestSynctestWithANodeInside(t *testing.T) {
	for range 2 {
		t.Chdir(t.TempDir())
		synctest.Test(t, func(t *testing.T) {
			node := member()
			use(node)
			time.Sleep(time.Hour)
			quiet := must(node.Subscribe(ctx, "quiet"))
			brief, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
			defer cancel()
			if _, err := quiet.Next(brief); !errors.Is(err, aspen.ErrDeadlineExceeded) {
				t.Error(err)
			}
			serve(node)
			call(node)
			check(node.Close(ctx))
		})
		use(must(aspen.Connect(ctx, "")))
	}
}

func TestSynctestWithANodeOutside(t *testing.T) {
	node := member()
	serve(node)
	for range 3 {
		synctest.Test(t, func(*testing.T) {
			for range 8 {
				go call(node)
			}
			time.Sleep(time.Hour)
			use(node)
		})
		call(node)
	}
	check(node.Close(ctx))
	goleak.VerifyNone(t)
}
