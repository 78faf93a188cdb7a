//go:build cgo

package aspen

import (
	"context"
	"errors"
	flags "flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	graceSecondsMax = 86400
	hurriedTime     = 2 * time.Second        // for handing back and for the stop hooks, after a second signal
	repeatTime      = 250 * time.Millisecond // wrappers such as timeout deliver one signal twice
)

// Main connects with $ASPEN_TICKET, serves until SIGTERM or Ctrl-C, stops in order, and exits: with 0 after a stop, 2
// for wrong usage, and 1 if it cannot start or loses its access. A second signal ends the grace period.
//
// It adds the flags -store, -defaults, -embedded, -grace, -tag and -log-level to the program's own and calls flag.Parse,
// so define yours before, and read them in a start hook. A program that defines -store or -defaults keeps its own.
func (a *App) Main() {
	runner := appRunner{app: a, level: LogWarn}
	runner.parseFlags()
	if err := runner.serve(); err != nil {
		runnerSays("error: %v", err)
		os.Exit(1)
	}
	os.Exit(0) // without waiting for handlers that ignore the end of their context
}

type appRunner struct {
	app      *App
	embedded string
	tags     []string
	level    LogLevel
}

func runnerSays(format string, values ...any) {
	fmt.Fprintln(os.Stderr, "aspen:", strings.Map(printable, fmt.Sprintf(format, values...)))
}

func (r *appRunner) parseFlags() {
	flags.StringVar(&r.embedded, "embedded", "", "use a store in `DIR`, without a network, and not the cluster of $ASPEN_TICKET")
	if flags.Lookup("store") == nil {
		flags.Func("store", "the `NAME` of a named store; by default $ASPEN_STORE, or the default one", func(name string) error {
			r.app.storeFlag = &name
			return os.Setenv("ASPEN_STORE", name) // as the command does, so that child processes inherit it
		})
	}
	if flags.Lookup("defaults") == nil {
		flags.Func("defaults", "the `RELEASE` whose defaults apply if the program names none; by default $ASPEN_DEFAULTS", setDefaults)
	}
	graceGiven := false
	flags.Func("grace", "how many `SECONDS` running work may take after a stop; by default $ASPEN_GRACE, or 25",
		func(text string) error {
			graceGiven = true
			return r.setGrace(text)
		})
	flags.Func("tag", "a `TAG` of the node; may be repeated", func(tag string) error {
		r.tags = append(r.tags, tag)
		return nil
	})
	flags.Func("log-level", "the `LEVEL` of the engine's log: debug, info, warn (the default) or error", r.setLevel)
	flags.Parse()
	if text := os.Getenv("ASPEN_GRACE"); text != "" && !graceGiven {
		if err := r.setGrace(text); err != nil {
			runnerSays("error: $ASPEN_GRACE is %q; %v", text, err)
			os.Exit(2)
		}
	}
}

func setDefaults(release string) error {
	if err := checkRelease(release); err != nil {
		return err
	}
	return os.Setenv(defaultsVariable, release)
}

func (r *appRunner) setGrace(text string) error {
	seconds, err := strconv.ParseFloat(text, 64)
	if err != nil || !(seconds >= 0 && seconds <= graceSecondsMax) {
		return fmt.Errorf("give 0 to %d seconds", graceSecondsMax)
	}
	if r.app.Grace = time.Duration(seconds * float64(time.Second)); r.app.Grace == 0 {
		r.app.Grace = -1
	}
	return nil
}

func (r *appRunner) setLevel(name string) error {
	level, known := map[string]LogLevel{"debug": LogDebug, "info": LogInfo, "warn": LogWarn, "error": LogError}[name]
	if !known {
		return errors.New("give debug, info, warn or error")
	}
	r.level = level
	return nil
}

func (r *appRunner) open(ctx context.Context) (*Node, error) {
	if given, store := r.app.storeFlag, r.app.Store; given != nil && store != "" && *given != store {
		return nil, fmt.Errorf("--store is %q, but the program names %s; remove one of the two", *given, storeTitle(store))
	}
	if r.embedded != "" {
		return r.openEmbedded(ctx)
	}
	if strings.TrimSpace(os.Getenv("ASPEN_TICKET")) == "" {
		return nil, errors.New("no ticket: set ASPEN_TICKET, or run without a cluster with --embedded DIR")
	}
	return ConnectWith(ctx, "", ClientOptions{Tags: r.tags, Defaults: r.app.Defaults})
}

// openEmbedded also creates the store that the operator names, since no command can reach this node.
func (r *appRunner) openEmbedded(ctx context.Context) (*Node, error) {
	node, err := Open(ctx, r.embedded, NodeOptions{Mesh: &MeshOptions{Tags: r.tags}, Defaults: r.app.Defaults})
	if err != nil {
		return nil, err
	}
	store := r.app.storeName(node)
	if store == "" || store != os.Getenv("ASPEN_STORE") {
		return node, nil
	}
	if _, err := node.CreateStore(ctx, store, StoreOptions{}); err != nil && !errors.Is(err, ErrAlreadyExists) {
		_ = node.Close(context.Background())
		return nil, err
	}
	return node, nil
}

func (r *appRunner) serve() error {
	titles := convertAll(r.app.declared(), func(handler appHandler) string { return handler.title })
	if len(titles) == 0 {
		return errors.New("the app has no handlers; declare them before Main")
	}
	wanted, patient := takeSignals()
	LogToStderr(r.level)
	node, err := r.open(wanted)
	if err != nil {
		if wanted.Err() != nil {
			return nil
		}
		return err
	}
	runnerSays("working in %s", storeTitle(r.app.storeName(node)))
	served := make(chan error, 1)
	go func() {
		err := r.app.Start(wanted, node)
		if err == nil {
			runnerSays("serving %s as %s: %s", filepath.Base(os.Args[0]), node.ID(), strings.Join(titles, ", "))
			err = r.app.Wait(context.Background())
		}
		served <- err
	}()
	select {
	case err = <-served:
	case <-wanted.Done():
	}
	if wanted.Err() != nil {
		err = nil
		r.stop(patient)
	}
	_ = node.Close(context.Background()) // delivers the last replies, and hands back what still runs
	if err == nil {
		runnerSays("stopped")
	}
	return err
}

func (r *appRunner) stop(patient context.Context) {
	runnerSays("stopping; running work has %g s to finish", r.app.grace().Seconds())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		r.app.Stop(patient)
	}()
	limit, hurried := time.After(r.app.grace()+stopHooksTime), patient.Done()
	for {
		select {
		case <-stopped:
			return
		case <-hurried:
			limit, hurried = time.After(hurriedTime), nil
		case <-limit:
			runnerSays("a hook hangs; not waiting for it")
			return
		}
	}
}

// takeSignals returns a context that the first signal ends, and one that a later signal ends.
func takeSignals() (wanted, patient context.Context) {
	wanted, stop := context.WithCancel(context.Background())
	patient, hurry := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		<-signals
		stop()
		first := time.Now()
		for range signals {
			if time.Since(first) > repeatTime {
				hurry()
			}
		}
	}()
	return wanted, patient
}
