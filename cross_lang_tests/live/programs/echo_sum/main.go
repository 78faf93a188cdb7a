// The Go program of test_matrix.py.
package main

import (
	"aspen"
	"bufio"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"
)

const service = "cross_lang_echo_sum"

type request struct {
	Text    string  `json:"text"`
	Numbers []int64 `json:"numbers"`
}

type reply struct {
	Echo string `json:"echo"`
	Sum  int64  `json:"sum"`
}

func echoSum(in request) reply {
	out := reply{Echo: in.Text}
	for _, number := range in.Numbers {
		out.Sum += number
	}
	return out
}

func each(_ context.Context, receive func() (request, error), send func(reply) error) error {
	for {
		in, err := receive()
		if err == nil {
			err = send(echoSum(in))
		}
		if err != nil {
			return unlessEOF(err)
		}
	}
}

var methods = aspen.Methods{
	"echo_sum": aspen.Unary(func(_ context.Context, in request) (reply, error) { return echoSum(in), nil }),
	"running": aspen.Streaming(func(_ context.Context, in request, send func(reply) error) (err error) {
		for end := 1; end <= len(in.Numbers) && err == nil; end++ {
			err = send(echoSum(request{in.Text, in.Numbers[:end]}))
		}
		return err
	}),
	"each": aspen.Duplex(each),
	"total": aspen.ClientStreaming(func(ctx context.Context, receive func() (request, error)) (total reply, err error) {
		err = each(ctx, receive, func(one reply) error {
			total = reply{total.Echo + one.Echo, total.Sum + one.Sum}
			return nil
		})
		return total, err
	}),
	"hang": aspen.Unary(func(ctx context.Context, report bool) (any, error) {
		if report {
			fmt.Println("started")
			defer fmt.Println("cancelled")
		}
		<-ctx.Done()
		return nil, ctx.Err()
	}),
	"fail": aspen.Unary(func(_ context.Context, status uint16) (any, error) {
		if status == 0 {
			return nil, errors.New("kaputt ✗")
		}
		return nil, &aspen.StatusError{Status: status, Message: "kaputt ✗"}
	}),
	"context": aspen.Unary(func(ctx context.Context, _ any) ([]any, error) {
		deadline, _ := ctx.Deadline()
		return []any{aspen.Caller(ctx), aspen.CallHeaders(ctx)["tenant"], time.Until(deadline).Seconds()}, nil
	}),
}

var lines = bufio.NewScanner(os.Stdin)

func call(node *aspen.Node, shape string, fields []string) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), must(time.ParseDuration(fields[2]+"ms")))
	defer cancel()
	target, texts := service+"."+fields[1], fields[3:]
	options := aspen.CallOptions{Provider: fields[0], Headers: map[string]string{"tenant": "größe"}}
	body := func(i int) aspen.Body { return aspen.Body{Data: []byte(texts[i]), JSON: true} }
	var answer aspen.Body
	var parts *aspen.Stream[aspen.Body]
	switch shape {
	case "stream":
		parts, err = node.CallStreamWith(ctx, target, body(0), options)
	case "duplex":
		duplex := must(node.CallDuplex(ctx, target, options))
		for i := 0; i < len(texts) && err == nil; i++ {
			if err = duplex.Send(ctx, body(i)); err == nil {
				err = show(duplex.Next(ctx))
			}
		}
		if err == nil {
			parts, err = duplex.Stream, duplex.Finish(ctx)
		}
	case "upload":
		upload := must(node.CallClientStream(ctx, target, options))
		for i := 0; i < len(texts) && err == nil; i++ {
			err = upload.Send(ctx, body(i))
		}
		err = upload.Finish(ctx, &answer)
	default:
		if shape == "cancel" {
			go func() { lines.Scan(); cancel() }()
		}
		err = node.CallWith(ctx, target, body(0), &answer, options)
	}
	if parts == nil {
		return show(answer, err)
	}
	for err == nil {
		err = show(parts.Next(ctx))
	}
	return unlessEOF(err)
}

func main() {
	ctx := context.Background()
	node := must(aspen.Connect(ctx, ""))
	defer node.Close(ctx)
	messages := must(node.Subscribe(ctx, "matrix/"+node.ID()))
	must(node.Serve(ctx, service, methods))
	fmt.Println(node.ID())
	for lines.Scan() {
		var err error
		switch fields := strings.Split(lines.Text(), "\t"); fields[0] {
		case "publish":
			err = node.Publish(ctx, fields[1], must(hex.DecodeString(fields[2])))
		case "receive":
			message := must(messages.Next(ctx))
			fmt.Printf("[%q, \"%x\"]\n", message.Publisher, message.Data)
		default:
			err = call(node, fields[0], fields[1:])
		}
		var failed *aspen.Error
		if errors.As(err, &failed) {
			fmt.Println("=", failed.Name, failed.Status, failed.Applied, failed.Message)
		} else {
			fmt.Println(must("= OK", err))
		}
	}
}

func show(body aspen.Body, err error) error {
	if err == nil {
		fmt.Printf("%s\n", body.Data)
	}
	return err
}

func unlessEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
