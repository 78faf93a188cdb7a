//go:build cgo

package aspen

import (
	"context"
	"encoding/json"
	"math"
	"sync"
	"time"
)

// FoldOptions configure a Fold.
type FoldOptions[S any] struct {
	Checkpoint         string        // the name to resume from and to save under; change it when the function changes
	CheckpointInterval time.Duration // 0: 10 s, and 10 s more for each MiB of state
	Start              uint64        // the first offset, unless there is a checkpoint
	SkipErrors         bool          // count a failed record and continue, instead of stopping

	// The form of the state in copies, checkpoints and watches. The default is JSON, which omits unexported fields.
	Encode func(S) ([]byte, error)
	Decode func([]byte) (S, error)

	LogID uint64 // if not 0, fail with ErrNotFound unless the log has this id

	// For a checkpoint that JSON would change, as by omitting an unexported field: "refuse" or "warn". The default is
	// "refuse" from release 0.4 on. After a refusal, the next start folds those records again.
	LossyValues string
}

// FoldInfo holds the progress of a fold or a model.
type FoldInfo struct {
	Position           uint64 // the offset of the first record that is not folded yet
	CheckpointPosition uint64
	Skipped            uint64 // records that failed since it was opened
	SkipReason         string
	Failure            string // why it stopped
	CheckpointError    string // why the last periodic checkpoint failed
}

// FoldProgress has the methods that folds and models share.
type FoldProgress struct{ handle *apiFold }

func positionAfter(offset uint64) uint64 {
	if offset == math.MaxUint64 {
		return offset
	}
	return offset + 1
}

func (p FoldProgress) await(ctx context.Context, position uint64, local bool) error {
	_, err := apiFoldWait(ctx, p.handle, position, local, 0)
	return err
}

// Wait waits until the record at offset is folded. A LocalRead then sees it. Errors: ErrRemote if the function failed
// before that, ErrCompacted, ErrNotFound if the log was deleted.
func (p FoldProgress) Wait(ctx context.Context, offset uint64) error {
	return p.await(ctx, positionAfter(offset), true)
}

// WaitIn is like Wait, but fails with ErrNotFound unless the fold's log has this id.
func (p FoldProgress) WaitIn(ctx context.Context, logID, offset uint64) error {
	_, err := apiFoldWait(ctx, p.handle, positionAfter(offset), true, logID)
	return err
}

// Checkpoint saves a checkpoint that includes every record appended before the call, and returns its position.
func (p FoldProgress) Checkpoint(ctx context.Context) (uint64, error) {
	info, err := apiFoldCheckpoint(ctx, p.handle)
	return info.checkpointPosition, err
}

// Info reports the progress, and the reason if the fold has stopped.
func (p FoldProgress) Info(ctx context.Context) (FoldInfo, error) {
	i, err := apiFoldGet(ctx, p.handle)
	return FoldInfo{i.position, i.checkpointPosition, i.skipped, i.skipReason, i.failure, i.checkpointError}, err
}

// Close stops following the log and ends the watches. It may be called again.
func (p FoldProgress) Close() { p.handle.close() }

// A Fold is state that follows a log until it or its node is closed. A StrongRead of it waits for every record that
// was appended before the call.
type Fold[S any] struct {
	FoldProgress
	step    func(S, EventRecord) (S, error)
	options FoldOptions[S]
	losses  *lossCheck // nil unless it saves checkpoints as JSON

	mutex   sync.RWMutex // guards the next two
	state   S
	damaged bool // a failed step may have left the state half changed
}

// NewFold starts calling step for each record of the log, in order, on a copy of initial. Step must be deterministic.
// An error or a panic stops the fold. The fold outlives ctx.
func NewFold[S any](ctx context.Context, log *EventLog, step func(S, EventRecord) (S, error), initial S,
	o FoldOptions[S]) (*Fold[S], error) {
	if step == nil || (o.Encode == nil) != (o.Decode == nil) {
		return nil, localError(ErrInvalidArgument, "a fold needs a function, and either both or none of Encode and Decode")
	}
	if err := checkLossyValues(o.LossyValues); err != nil {
		return nil, err
	}
	var losses *lossCheck
	if o.Encode == nil && o.Checkpoint != "" {
		check := newLossCheck("checkpoint "+o.Checkpoint+" of log "+log.name, o.LossyValues, log.node.defaults)
		check.refuses, check.hint = check.refuses && !check.isPartial, "" // release 0.3 did not check them
		losses = &check
	}
	if o.Encode == nil {
		o.Encode = func(state S) ([]byte, error) { return json.Marshal(state) }
		o.Decode = func(data []byte) (state S, err error) {
			err = json.Unmarshal(data, &state)
			return state, err
		}
	}
	f := &Fold[S]{step: step, options: o, losses: losses}
	var err error
	if f.state, err = f.clone(initial); err != nil {
		return nil, localError(ErrInvalidArgument, "the initial state cannot be encoded and decoded: "+err.Error())
	}
	f.handle, err = apiFoldOpen(ctx, log.node, log.name, o.Checkpoint, o.CheckpointInterval, o.Start, o.SkipErrors,
		o.LogID)
	if err != nil {
		return nil, err
	}
	go func() {
		defer f.Close()
		receive("the fold of log "+log.name, f.handle, nextFoldBatch, f.run)
	}()
	return f, nil
}

func nextFoldBatch(ctx context.Context, handle *apiFold) ([][]apiFoldWork, error) {
	batch, err := apiFoldNext(ctx, handle)
	if len(batch) == 0 {
		return nil, err
	}
	return [][]apiFoldWork{batch}, nil
}

func (f *Fold[S]) clone(state S) (clone S, err error) {
	data, err := f.options.Encode(state)
	if err != nil {
		return clone, err
	}
	return f.options.Decode(data)
}

func (f *Fold[S]) run(batch []apiFoldWork) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	var work apiFoldWork
	contain(func() (err error) {
		var answer []byte
		for _, work = range batch {
			state := f.state
			switch work.kind {
			case apiFoldStepApply:
				state, err = f.step(state, EventRecord{work.offset, work.data, time.Unix(0, int64(work.time)), work.logId})
			case apiFoldStepRestore:
				state, err = f.options.Decode(work.data)
			default:
				if answer, err = f.options.Encode(state); err == nil && f.losses != nil {
					err = checkFoldState(state, *f.losses)
				}
			}
			if err != nil {
				return err
			}
			f.state = state
		}
		return apiFoldAnswer(f.handle, work.id, answer)
	}, func(reason string) {
		f.damaged = work.kind == apiFoldStepApply && !f.options.SkipErrors
		_ = apiFoldFail(f.handle, work.id, reason)
	})
}

// Query calls read with the state, while the fold pauses. Read must neither change nor keep the state.
func (f *Fold[S]) Query(ctx context.Context, read func(S), level ...Consistency) error {
	if err := f.await(ctx, 0, readsLocally(level)); err != nil {
		return err
	}
	f.mutex.RLock()
	defer f.mutex.RUnlock()
	if f.damaged {
		return f.await(ctx, math.MaxUint64, true) // returns the reason
	}
	read(f.state)
	return nil
}

// State returns a copy of the state.
func (f *Fold[S]) State(ctx context.Context, level ...Consistency) (state S, err error) {
	if failure := f.Query(ctx, func(current S) { state, err = f.clone(current) }, level...); failure != nil {
		return state, failure
	}
	return state, err
}

// A FoldUpdate is a copy of a fold's state, which includes the records below Position.
type FoldUpdate[S any] struct {
	State    S
	Position uint64
}

// Watch delivers the current state, and then each later one that differs. A slow reader skips to the latest. The
// context applies only to opening the watch.
func (f *Fold[S]) Watch(ctx context.Context, level ...Consistency) (*Stream[FoldUpdate[S]], error) {
	watch, err := apiFoldWatchOpen(ctx, f.handle, 0, readsLocally(level), 0)
	if err != nil {
		return nil, err
	}
	return newStream(func(ctx context.Context) (updates []FoldUpdate[S], err error) {
		states, err := apiFoldWatchNext(ctx, watch)
		for _, encoded := range states {
			state, err := f.options.Decode(encoded.data)
			if err != nil {
				return nil, err
			}
			updates = append(updates, FoldUpdate[S]{state, encoded.position})
		}
		return updates, err
	}, watch.close), nil
}
