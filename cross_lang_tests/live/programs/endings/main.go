// The Go program of test_call_endings.py.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"time"

	"aspen"
)

var (
	node      *aspen.Node
	input     = bufio.NewScanner(os.Stdin)
	errSource = errors.New("the source has failed")
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// handle follows the call's plan, and returns the last value of the reply. receive and send are nil where the call has no
// stream.
func handle(ctx context.Context, receive func() (int, error), send func(int) error) (int, error) {
	plan, tag := aspen.CallHeaders(ctx)["plan"], aspen.CallHeaders(ctx)["tag"]
	if plan == "decline" {
		return 0, aspen.RetryElsewhere("not here")
	}
	check(aspen.SendHeaders(ctx, map[string]string{"h": tag}))
	check(aspen.SetTrailers(ctx, map[string]string{"t": tag}))
	if receive != nil {
		if _, err := receive(); err != nil {
			return 0, err
		}
	}
	if send != nil {
		if err := send(1); err != nil {
			return 0, err
		}
	}
	switch plan {
	case "status":
		return 0, &aspen.StatusError{Status: 404, Message: "\tno such\r\nitem ☺"}
	case "raise":
		return 0, errors.New("boom")
	case "hang":
		return 0, hang(ctx, tag, receive)
	}
	for receive != nil {
		if _, err := receive(); err == io.EOF {
			break
		} else if err != nil {
			return 0, err
		}
	}
	return 2, nil
}

func hang(ctx context.Context, tag string, wait func() (int, error)) error {
	if wait == nil {
		quiet, err := node.Subscribe(ctx, "endings/quiet")
		if err != nil {
			return err
		}
		defer quiet.Close()
		wait = func() (int, error) {
			_, err := quiet.Next(ctx)
			return 0, err
		}
	}
	fmt.Println("started", tag)
	if _, err := wait(); err != nil && err != io.EOF {
		fmt.Println("ended", tag, "error")
		return err
	}
	fmt.Println("ended", tag, "complete")
	return nil
}

func handleInParts(ctx context.Context, receive func() (int, error), send func(int) error) error {
	last, err := handle(ctx, receive, send)
	if err != nil {
		return err
	}
	return send(last)
}

type command struct {
	shape, plan, ending string
	options             aspen.CallOptions
	parts               []int
}

// atNextLine runs action on another goroutine, if the command has this ending.
func (c *command) atNextLine(ending string, action func()) {
	if c.ending == ending {
		go func() {
			input.Scan()
			action()
		}()
	}
}

func (c *command) unary(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.atNextLine("cancel", cancel)
	reply, err := aspen.CallAs[int](ctx, node, "endings.unary", 1, c.options)
	if err == nil {
		c.parts = append(c.parts, reply)
	}
	return err
}

func (c *command) upload(ctx context.Context) error {
	call, err := node.CallClientStream(ctx, "endings.upload", c.options)
	if err != nil {
		return err
	}
	defer call.Close()
	c.atNextLine("cancel", call.Close)
	if call.Send(ctx, 1) == nil && c.plan != "hang" { // if the call has ended, the reply says why
		_ = call.FinishRequest(ctx)
	}
	if c.ending == "source" {
		input.Scan()
		return errSource
	}
	var reply int
	if err = call.Reply(ctx, &reply); err == nil {
		c.parts = append(c.parts, reply)
	}
	return err
}

func (c *command) stream(ctx context.Context) error {
	parts, err := node.CallStreamWith(ctx, "endings.stream", 1, c.options)
	if err != nil {
		return err
	}
	return c.read(ctx, parts)
}

func (c *command) duplex(ctx context.Context) error {
	call, err := node.CallDuplex(ctx, "endings.duplex", c.options)
	if err != nil {
		return err
	}
	if call.Send(ctx, 1) == nil && c.plan != "hang" { // if the call has ended, the reply says why
		_ = call.Finish(ctx)
	}
	return c.read(ctx, call.Stream)
}

func (c *command) read(ctx context.Context, parts *aspen.Stream[aspen.Body]) error {
	defer parts.Close()
	c.atNextLine("cancel", parts.Close)
	for {
		part, err := parts.Next(ctx)
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		var value int
		check(part.Decode(&value))
		c.parts = append(c.parts, value)
		if c.ending == "leave" {
			input.Scan()
			parts.Close()
		}
	}
}

func orEmpty(headers map[string]string) map[string]string {
	if headers == nil {
		return map[string]string{}
	}
	return headers
}

func run(shape, provider, plan, ending, tag string) map[string]any {
	var metadata aspen.ReplyMetadata
	c := command{shape: shape, plan: plan, ending: ending, parts: []int{}}
	c.options = aspen.CallOptions{Provider: provider, Headers: map[string]string{"plan": plan, "tag": tag}, Metadata: &metadata}
	timeout := 10 * time.Minute
	if ending == "deadline" {
		timeout = 3 * time.Second
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	err := map[string]func(context.Context) error{
		"unary": c.unary, "stream": c.stream, "upload": c.upload, "duplex": c.duplex,
	}[shape](ctx)

	result := map[string]any{"parts": c.parts, "code": "OK", "status": 0, "message": "",
		"headers": orEmpty(metadata.Headers), "trailers": orEmpty(metadata.Trailers)}
	var failed *aspen.Error
	if errors.As(err, &failed) {
		result["code"], result["status"], result["message"] = failed.Name, failed.Status, failed.RemoteMessage
	} else if err == errSource {
		result["code"] = "SOURCE"
	} else {
		check(err)
	}
	return result
}

func main() {
	ctx := context.Background()
	var err error
	node, err = aspen.ConnectWith(ctx, "", aspen.ClientOptions{Defaults: "0.4"})
	check(err)
	defer node.Close(ctx)
	_, err = node.Serve(ctx, "endings", aspen.Methods{
		"unary": aspen.Unary(func(ctx context.Context, _ int) (int, error) { return handle(ctx, nil, nil) }),
		"stream": aspen.Streaming(func(ctx context.Context, _ int, send func(int) error) error {
			return handleInParts(ctx, nil, send)
		}),
		"upload": aspen.ClientStreaming(func(ctx context.Context, receive func() (int, error)) (int, error) {
			return handle(ctx, receive, nil)
		}),
		"duplex": aspen.Duplex(handleInParts),
	})
	check(err)
	fmt.Println(node.ID())
	for input.Scan() {
		words := strings.Fields(input.Text())
		check(json.NewEncoder(os.Stdout).Encode(run(words[0], words[1], words[2], words[3], words[4])))
	}
}
