package aspen

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"
)

func hostUntilSignal(kind, defaults string, closesHost bool) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	node := must(ConnectWith(ctx, "", ClientOptions{Defaults: defaults}))
	defer node.Close(ctx)
	if host := must(node.Store(testStore).Daemons().RegisterVersion(ctx, kind, 1, newCounter)); closesHost {
		defer host.Close()
	}
	<-ctx.Done()
}

// Each is the main function of a host of version 1, which SIGTERM ends.
var hostEndings = map[string]func(kind string){
	"late-close":      func(kind string) { hostUntilSignal(kind, "0.5", false) },
	"host-close-also": func(kind string) { hostUntilSignal(kind, "0.5", true) },
	"app": func(kind string) {
		app := App{Store: testStore}
		app.Daemon(kind, newCounter, DaemonOptions{Version: 1})
		app.Main()
	},
}

func TestAnOrderlyEndOfAHostLeavesNothingToReplay(t *testing.T) {
	if main := hostEndings[os.Getenv("ASPEN_TEST_ENDING")]; main != nil {
		main(os.Getenv("ASPEN_TEST_KIND"))
		os.Exit(0)
	}
	_, nodes, ticket := network(t, 1)
	daemons, test := nodes[0].Daemons(), t.Name()
	for ending := range hostEndings {
		for _, hosts := range []int{1, 2} {
			kind := fmt.Sprint(ending, "-", hosts)
			t.Run(kind, func(t *testing.T) {
				ctx := background(t)
				child := exec.CommandContext(ctx, os.Args[0], "-test.run=^"+test+"$")
				child.Env = append(os.Environ(), "ASPEN_TEST_ENDING="+ending, "ASPEN_TEST_KIND="+kind, "ASPEN_TICKET="+ticket)
				child.Env = append(child.Env, "GORACE=atexit_sleep_ms=0")
				child.Stderr = os.Stderr
				wantEqual(t, child.Start(), nil)
				account := must(daemons.Spawn(ctx, kind, kind, WaitForHost()))
				wantTotal(t, account, 5, 5)
				deploy := func() { must(daemons.RegisterVersion(ctx, kind, 2, func() Daemon { return &cents{} })) }
				if hosts == 2 {
					deploy()
				}
				wantEqual(t, child.Process.Signal(syscall.SIGTERM), nil)
				wantEqual(t, child.Wait(), nil)
				if hosts == 1 {
					deploy()
				}
				wantTotal(t, account, 25, 525) // a replay would give 30
			})
		}
	}
}
