//go:build cgo

package aspen

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"time"
)

func recordedValue[T any](flow *Workflow, name string, read func() (T, error), place string) (T, error) {
	return valueOf(flow.perform(plainStep(flow, name, read, nil, place)), decodeRecorded[T])
}

// Now returns the time in UTC, to a millisecond. It is recorded as a step, so a replay gets the same.
func (w *Workflow) Now() (time.Time, error) {
	ms, err := recordedValue(w, "aspen.now", func() (int64, error) { return time.Now().UnixMilli(), nil }, w.callerPlace())
	if err != nil {
		return time.Time{}, err
	}
	return time.UnixMilli(ms).UTC(), nil
}

// Random returns a random number from 0 up to 1, which is recorded as a step.
func (w *Workflow) Random() (float64, error) {
	return recordedValue(w, "aspen.random", func() (float64, error) {
		var bits [8]byte
		_, err := rand.Read(bits[:])
		return float64(binary.BigEndian.Uint64(bits[:])>>11) / (1 << 53), err
	}, w.callerPlace())
}

// UUID returns the text of a random UUID, which is recorded as a step.
func (w *Workflow) UUID() (string, error) {
	return recordedValue(w, "aspen.uuid", func() (string, error) {
		var id [16]byte
		_, err := rand.Read(id[:])
		id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80 // version 4 of RFC 9562
		return fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:]), err
	}, w.callerPlace())
}
