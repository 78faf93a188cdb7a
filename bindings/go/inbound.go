//go:build cgo

package aspen

import (
	"context"
	"errors"
	"fmt"
	"log"
	"reflect"
	"unicode"
	"unicode/utf8"
)

// receive dispatches the requests of a service or a daemon host until it or its node closes. Meanwhile the handle and
// the node are safe from the garbage collector.
func receive[Handle, Item any](what string, handle Handle, fetch func(context.Context, Handle) ([]Item, error),
	dispatch func(Item)) {
	for {
		items, err := fetch(context.Background(), handle)
		if err != nil && !errors.Is(err, ErrShutdown) {
			log.Printf("aspen: %s stopped: %v", what, err)
		}
		if len(items) == 0 {
			return
		}
		for _, item := range items {
			dispatch(item)
		}
	}
}

// contain runs the program's code, and reports an error, a panic or a runtime.Goexit to fail as "Type: message".
func contain(code func() error, fail func(message string)) {
	message := "panic: the goroutine exited"
	defer func() {
		if value := recover(); value != nil {
			message = fmt.Sprint("panic: ", value)
		}
		if message != "" {
			fail(fmt.Sprintf("%.4096s", message))
		}
	}()
	message = describeError(code())
}

// describeError names only exported types: "errorString" and "wrapError" mean nothing to a caller.
func describeError(err error) string {
	if err == nil {
		return ""
	}
	kind := reflect.TypeOf(err)
	if kind.Kind() == reflect.Pointer {
		kind = kind.Elem()
	}
	if initial, _ := utf8.DecodeRuneInString(kind.Name()); unicode.IsUpper(initial) {
		return kind.Name() + ": " + err.Error()
	}
	return "error: " + err.Error()
}
