package main

import (
	"aspen"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"
)

const hostConnectTimeout = 5 * time.Minute

// A room is the daemon of outputs.py. It records each event and snapshot that it reads, with its own version.
type room struct {
	ledger     *os.File
	version    uint32
	compatible []uint32
	number     int
}

func (r *room) note(record map[string]any) error {
	record["version"], record["compatible"] = r.version, r.compatible
	return json.NewEncoder(r.ledger).Encode(record)
}

func (r *room) Process(_ context.Context, event aspen.DaemonEvent) ([]byte, error) {
	r.number++
	err := r.note(map[string]any{"kind": "run", "room": event.Daemon, "number": r.number, "time_ms": event.Time.UnixMilli()})
	number := []byte(strconv.Itoa(r.number))
	return number, errors.Join(err, event.Publish("rooms/"+event.Daemon, number))
}

func (r *room) Snapshot() ([]byte, error) { return fmt.Append(nil, r.version, r.number), nil }

func (r *room) Restore(state []byte) error {
	var wrote int
	if _, err := fmt.Sscan(string(state), &wrote, &r.number); err != nil {
		return err
	}
	return r.note(map[string]any{"kind": "restore", "wrote": wrote})
}

// hostRooms runs until SIGTERM cancels its context. The arguments are its version and the compatible ones.
func hostRooms(ticket, path string, arguments []string) error {
	versions := make([]uint32, len(arguments))
	for i, text := range arguments {
		if _, err := fmt.Sscan(text, &versions[i]); err != nil {
			return err
		}
	}
	ledger, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	connecting, cancel := context.WithTimeout(ctx, hostConnectTimeout)
	defer cancel()
	node, err := aspen.Connect(connecting, ticket)
	if err != nil {
		return err
	}
	defer node.Close(ctx)
	create := func() aspen.Daemon { return &room{ledger: ledger, version: versions[0], compatible: versions[1:]} }
	for {
		_, err := node.Daemons().WithCompatible(versions[1:]...).RegisterVersion(ctx, "room", versions[0], create)
		if err == nil {
			break
		}
		var failure *aspen.Error
		if !(errors.As(err, &failure) && failure.Retryable) && !errors.Is(err, aspen.ErrQuotaExceeded) {
			return err
		}
		time.Sleep(200 * time.Millisecond)
	}
	fmt.Println("ready", os.Getpid())
	<-ctx.Done()
	return nil
}
