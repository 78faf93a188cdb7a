package aspen

// #include "bridge.h"
import "C"

import (
	"bytes"
	"context"
	"runtime"
	"time"
)

// cancelPollNs is how often a call in a bubble looks at its context.
const cancelPollNs = 5_000_000

// inBubble reports whether the goroutine is in a bubble of testing/synctest, other than that of Simulate.
func inBubble() bool {
	// A bubble's clock has no monotonic reading. Nor has a mocked one, so the slower stack dump decides.
	if now := time.Now(); now != now.Round(0) || simulated != nil {
		return false
	}
	var dump [128]byte
	heading, _, _ := bytes.Cut(dump[:runtime.Stack(dump[:], false)], []byte("\n"))
	return bytes.Contains(heading, []byte("synctest"))
}

// waitOnThread waits for an operation that has no queue. A bubble's clock stands still meanwhile, as during I/O.
func (op *operation) waitOnThread(ctx context.Context, started *C.aspen_op_t) {
	for C.aspen_op_wait(started, cancelPollNs) != C.ASPEN_OK {
		if ctx.Err() != nil {
			C.aspen_op_cancel(started)
		}
	}
	C.aspen_go_read(started, &op.result)
}
