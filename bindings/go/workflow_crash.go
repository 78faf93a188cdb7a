//go:build cgo

package aspen

import (
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"runtime/debug"
	"strings"
)

// A crash is a panic or a Goexit on its way from a step or a branch to the goroutine that waits for it.
type crash struct {
	value   any // nil after a Goexit
	message string
	trace   string
	origin  *crash // the one that it repeats
}

func (c *crash) Error() string { return c.message }

// Unwrap finds the command that caused it, also through panic(err).
func (c *crash) Unwrap() error {
	if c.origin != nil {
		return c.origin
	}
	err, _ := c.value.(error)
	return err
}

func (c *crash) repeat() {
	if c.value == nil {
		runtime.Goexit()
	}
	panic(c.value)
}

// repeat lets a step's crash continue in the call that waited for the step.
func (r *workflowRun) repeat(c *crash) {
	r.mu.Lock()
	r.repeated = c
	r.mu.Unlock()
	c.repeat()
}

// guard calls code, and then always done, with the error or a *crash. It cannot stop a Goexit.
func (r *workflowRun) guard(code func() error, done func(error)) {
	var err error
	returned := false
	defer func() {
		if !returned {
			err = r.crashOf(recover())
		}
		done(err)
	}()
	err = code()
	returned = true
}

func (r *workflowRun) crashOf(value any) *crash {
	c := &crash{value: value, message: "panic: the goroutine exited"}
	if value != nil {
		c.message = fmt.Sprintf("%.4096s", fmt.Sprint("panic: ", value))
	}
	c.trace = c.message + "\n" + strings.TrimSpace(string(debug.Stack()))
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.repeated != nil && r.repeated.message == c.message {
		c.origin, c.trace = r.repeated, r.repeated.trace
	}
	return c
}

// wraps is errors.Is. An error that cannot be compared is recognized by its type.
func wraps(err, target error) (found bool) {
	defer func() { _ = recover() }() // a comparable type can hold a value that is not
	if declared := reflect.TypeOf(target); !declared.Comparable() {
		return errors.As(err, reflect.New(declared).Interface())
	}
	return errors.Is(err, target)
}
