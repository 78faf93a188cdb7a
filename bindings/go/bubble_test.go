//go:build cgo && go1.25

package aspen

import (
	"os"
	"os/exec"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
)

// It has its own process, because other tests leave nodes open, and synctest needs the timers of Go 1.23.
func TestABubbleWorksAndNoGoroutineRemains(t *testing.T) {
	if os.Getenv("ASPEN_TEST_CHILD") == "" {
		child := exec.CommandContext(background(t), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), "ASPEN_TEST_CHILD=1", "ASPEN_TEST_STORE=", "GODEBUG=asynctimerchan=0")
		if output, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, output)
		}
		return
	}
	before := runtime.NumGoroutine()
	synctest.Test(t, func(t *testing.T) {
		put(t, embedded(t).KV(), "k", "v")
		time.Sleep(time.Hour)
	})
	t.Run("outside", func(t *testing.T) { put(t, embedded(t).KV(), "k", "v") })
	until(t, "goroutines to end", func() bool { return runtime.NumGoroutine() <= before })
}
