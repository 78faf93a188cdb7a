// As tape_host.py, without its special events.
package main

import (
	"aspen"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
)

type tape struct{ data []byte }

func (t *tape) Process(_ context.Context, event aspen.DaemonEvent) ([]byte, error) {
	t.data = append(t.data, event.Data...)
	size := []byte(fmt.Sprint(len(t.data)))
	return size, event.Publish(event.Daemon, size)
}

func (t *tape) Snapshot() ([]byte, error) { return nil, errors.New("not streamed") }
func (t *tape) Restore([]byte) error      { return errors.New("not streamed") }

func (t *tape) SnapshotTo(w io.Writer) error {
	_, err := w.Write(t.data)
	return err
}

func (t *tape) RestoreFrom(r io.Reader) (err error) {
	t.data, err = io.ReadAll(r)
	return err
}

func main() {
	ctx := context.Background()
	node, err := aspen.Connect(ctx, "")
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close(ctx)
	daemons := node.Daemons()
	if strings.HasPrefix(os.Args[1], "signed") {
		daemons = daemons.WithSigning()
	}
	if _, err := daemons.Register(ctx, os.Args[1], func() aspen.Daemon { return &tape{} }); err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\nready\n", node.ID())
	_, _ = io.Copy(io.Discard, os.Stdin)
}
