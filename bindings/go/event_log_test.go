package aspen

import (
	"io"
	"strconv"
	"testing"
)

func logTexts(t *testing.T, log *EventLog, start LogStart) (texts string, err error) {
	records, err := log.Read(background(t), start)
	for err == nil {
		var record EventRecord
		record, err = records.Next(background(t))
		texts += string(record.Data)
	}
	if err == io.EOF {
		return texts, nil
	}
	return texts, err
}

func TestEventLogAppendsAndReads(t *testing.T) {
	everywhere(t, func(t *testing.T, writer, reader *Node) {
		ctx := background(t)
		input, output := writer.EventLog("orders"), reader.EventLog("orders")
		follower := must(output.Follow(ctx, FromOldest()))
		defer follower.Close()
		wantEqual(t, must(input.Append(ctx, []byte("a"), ExpectOffset(0), AsProducer("p", 1))), uint64(0))
		wantCode(t, errorOf(input.Append(ctx, nil, ExpectOffset(0))), ErrFenced)
		batch := [][]byte{[]byte("a"), []byte("b"), []byte("c")}
		wantEqual(t, must(input.AppendMany(ctx, batch, AsProducer("p", 1))), Appended{0, 2, 1, 3})
		wantEqual(t, must(output.LastSequence(ctx, "p")), uint64(3))
		wantEqual(t, must(logTexts(t, output, FromTime(must(follower.Next(ctx)).Time))), "abc")
		wantEqual(t, output.SaveCursor(ctx, "c", 2), nil)
		wantEqual(t, must(logTexts(t, output, FromCursor("c"))), "c")
		wantEqual(t, must(output.Cursors(ctx)), map[string]uint64{"c": 2})
		wantEqual(t, output.DeleteCursor(ctx, "c"), nil)
		gaps := writer.EventLog("gaps")
		must(gaps.Append(ctx, nil, AsProducer("p", 5)))
		wantEqual(t, must(gaps.Append(ctx, nil, AsProducer("p", 1))), UnknownOffset)
		wantEqual(t, gaps.Delete(ctx), nil)
		settings := EventLogSettings{RecordsMax: 2, AgeMax: NoRetentionLimit}
		wantEqual(t, must(input.Configure(ctx, settings)).Durability, DurabilitySynced)
		wantCode(t, errorOf(logTexts(t, output, FromOffset(0))), ErrCompacted)
		wantEqual(t, must(input.Trim(ctx, 2)).First, uint64(2))
		wantEqual(t, must(reader.EventLogs(ctx))[0].End, uint64(3))
		wantEqual(t, input.Delete(ctx), nil)
		wantCode(t, errorOf(output.Info(ctx)), ErrNotFound)
	})
}

func TestAnOffsetOfADeletedLogIsRefused(t *testing.T) {
	ctx := background(t)
	log := embedded(t).EventLog("again")
	must(log.Append(ctx, []byte("old")))
	records := must(log.Read(ctx, FromCursor("c")))
	defer records.Close()
	old := must(records.Next(ctx)).LogID
	wantEqual(t, log.Delete(ctx), nil)
	must(log.AppendMany(ctx, [][]byte{[]byte("a"), []byte("b")}))
	id := must(log.Info(ctx)).ID
	lastID := func(_ uint64, record EventRecord) (uint64, error) { return record.LogID, nil }
	wantCode(t, errorOf(NewFold(ctx, log, lastID, 0, FoldOptions[uint64]{LogID: old})), ErrNotFound)
	fold := must(NewFold(ctx, log, lastID, 0, FoldOptions[uint64]{LogID: id}))
	defer fold.Close()
	wantEqual(t, must(fold.State(ctx)), id)
	wantCode(t, log.SaveCursor(ctx, "c", 1), ErrNotFound)
	for _, call := range []func(uint64) error{
		func(id uint64) error { return errorOf(logTexts(t, log, FromOffset(1).In(id))) },
		func(id uint64) error { return log.SaveCursorIn(ctx, id, "d", 1) },
		func(id uint64) error { return errorOf(log.Append(ctx, nil, ExpectLog(id))) },
		func(id uint64) error { return fold.WaitIn(ctx, id, 0) },
		func(id uint64) error { return errorOf(log.TrimIn(ctx, id, 1)) },
	} {
		wantCode(t, call(old), ErrNotFound)
		wantEqual(t, call(id), nil)
	}
}

func TestFoldResumesAndContainsPanics(t *testing.T) {
	ctx := background(t)
	log := embedded(t).EventLog("numbers")
	add := func(total int, record EventRecord) (int, error) {
		return total + must(strconv.Atoi(string(record.Data))), nil
	}
	fold := must(NewFold(ctx, log, add, 0, FoldOptions[int]{Checkpoint: "c"}))
	defer fold.Close()
	watch := must(fold.Watch(ctx))
	wantEqual(t, must(watch.Next(ctx)), FoldUpdate[int]{0, 0})
	wantEqual(t, fold.Wait(ctx, must(log.Append(ctx, []byte("2")))), nil)
	wantEqual(t, must(fold.State(ctx, LocalRead)), 2)
	wantEqual(t, must(watch.Next(ctx)), FoldUpdate[int]{2, 1})
	must(log.Trim(ctx, must(fold.Checkpoint(ctx))))
	must(log.AppendMany(ctx, [][]byte{[]byte("x"), []byte("3")}))
	wantCode(t, errorOf(fold.State(ctx)), ErrRemote)
	resumed := must(NewFold(ctx, log, add, 0, FoldOptions[int]{Checkpoint: "c", SkipErrors: true}))
	wantEqual(t, must(resumed.State(ctx)), 5)
	wantEqual(t, must(resumed.Info(ctx)).Skipped, uint64(1))
	wantEqual(t, log.DeleteCheckpoint(ctx, "c"), nil)
	resumed.Close()
	wantCode(t, resumed.Wait(ctx, 9), ErrCancelled)
}

func TestModelsAreQueriedWatchedAndCopied(t *testing.T) {
	ctx, node := background(t), embedded(t)
	tasks, copied := must(node.Tasks(ctx, "tasks")), must(node.Tasks(ctx, "copy"))
	task := must(tasks.Create(ctx, Task{Title: "a", Tags: []string{"x"}}))
	snapshot, changes, err := tasks.Watch(ctx, ModelQuery{Mark: Pending})
	wantEqual(t, err, nil)
	wantEqual(t, snapshot, []Task{task})
	done := must(tasks.Complete(ctx, task.ID))
	wantEqual(t, must(changes.Next(ctx)), ModelChange[Task]{ID: task.ID})
	wantEqual(t, must(copied.Import(ctx, must(tasks.Export(ctx)))), 1)
	wantEqual(t, must(copied.Query(ctx, ModelQuery{Tags: task.Tags, CreatedSince: task.Created})), []Task{done})
	wantEqual(t, must(tasks.Delete(ctx, task.ID)), done)
	wantCode(t, errorOf(tasks.Complete(ctx, task.ID)), ErrNotFound)

	memories := must(node.Memories(ctx, "memories"))
	must(memories.Store(ctx, Memory{ID: "m", Content: "Tea", Source: "chat"}))
	wantEqual(t, must(memories.Update(ctx, "m", MemoryUpdate{Mark: Pinned})), *must(memories.Get(ctx, "m")))
	wantEqual(t, must(memories.Count(ctx, ModelQuery{Contains: "tea", Source: "chat", Mark: Pinned})), 1)
	wantEqual(t, must(memories.Count(ctx, ModelQuery{IDs: []string{}})), 0)
}
