//go:build cgo

package aspen

import (
	"fmt"
	"runtime"
	"sync"
)

var callerPlaces sync.Map // by program counter

// callerPlace is the file and line that called its caller. It is empty unless the run has races = "inferred".
func (w *Workflow) callerPlace() string {
	if !w.run.readsStacks {
		return ""
	}
	var counter [1]uintptr
	runtime.Callers(3, counter[:])
	place, known := callerPlaces.Load(counter)
	if !known {
		frame, _ := runtime.CallersFrames([]uintptr{counter[0]}).Next()
		place = fmt.Sprintf("%s:%d", frame.File, frame.Line)
		callerPlaces.Store(counter, place)
	}
	return place.(string)
}
