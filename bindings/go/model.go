//go:build cgo

package aspen

import (
	"context"
	"math"
	"time"
)

// A Task is an item of the task model.
type Task struct {
	ID               string
	Title            string
	Completed        bool
	Tags             []string
	Created, Updated time.Time
}

// A Memory is an item of the memory model.
type Memory struct {
	ID               string
	Content          string
	Pinned           bool
	Tags             []string
	Source           string
	Created, Updated time.Time
}

// A Mark says whether a task is completed, or a memory pinned. The zero value matches both in a query, and changes
// nothing in an update.
type Mark int32

// The marks.
const (
	Completed Mark = apiModelMarkYes
	Pending   Mark = apiModelMarkNo
	Pinned    Mark = apiModelMarkYes
	Unpinned  Mark = apiModelMarkNo
)

// A ModelOrder is the order of a query's results.
type ModelOrder int32

// The orders.
const (
	ByCreated ModelOrder = apiModelOrderCreated
	ByUpdated ModelOrder = apiModelOrderUpdated
	ByID      ModelOrder = apiModelOrderId
)

// A ModelQuery matches the items that meet all its non-zero conditions.
type ModelQuery struct {
	IDs                         []string // an empty list that is not nil matches nothing
	Contains                    string   // in the title or content, ignoring ASCII case
	Tags                        []string // all of these
	AnyTags                     []string // at least one of these
	Source                      string
	Mark                        Mark
	CreatedSince, CreatedBefore time.Time // inclusive, and exclusive
	UpdatedSince, UpdatedBefore time.Time
	Order                       ModelOrder
	Reverse                     bool
	Limit                       int
	Level                       Consistency
}

// A Model has the methods that Tasks and Memories share. A write returns the item once this node has folded it.
type Model[T any] struct {
	FoldProgress
	item func(apiModelItem) T
}

// selectWith calls one of the operations that take a query.
func selectWith[R any](ctx context.Context, handle *apiFold, q ModelQuery, call func(context.Context, *apiFold,
	[]string, string, []string, []string, string, int32, uint64, uint64, uint64, uint64, int32, bool, uint32, uint64,
	bool) (R, error)) (none R, err error) {
	if q.Limit < 0 || q.Limit > math.MaxInt32 {
		return none, localError(ErrInvalidArgument, "the limit must be 0 to 2^31-1")
	}
	oneOf := func(texts []string) []string {
		if texts != nil && len(texts) == 0 {
			return []string{""} // no item has an empty id or tag
		}
		return texts
	}
	bound := func(t time.Time) uint64 {
		us := uint64(sinceUnixEpoch(t).Microseconds())
		if us == 0 && !t.IsZero() {
			return 1
		}
		return us
	}
	return call(ctx, handle, oneOf(q.IDs), q.Contains, q.Tags, oneOf(q.AnyTags), q.Source, int32(q.Mark),
		bound(q.CreatedSince), bound(q.CreatedBefore), bound(q.UpdatedSince), bound(q.UpdatedBefore), int32(q.Order),
		q.Reverse, uint32(q.Limit), 0, q.Level == LocalRead)
}

// Query returns the matching items.
func (m Model[T]) Query(ctx context.Context, query ModelQuery) ([]T, error) {
	items, err := selectWith(ctx, m.handle, query, apiModelQuery)
	return convertAll(items, m.item), err
}

// Count returns the number of matching items.
func (m Model[T]) Count(ctx context.Context, query ModelQuery) (int, error) {
	result, err := selectWith(ctx, m.handle, query, apiModelQueryCount)
	return int(result.count), err
}

// Get returns the item with this id, or nil.
func (m Model[T]) Get(ctx context.Context, id string, level ...Consistency) (*T, error) {
	query := ModelQuery{IDs: []string{id}}
	if readsLocally(level) {
		query.Level = LocalRead
	}
	items, err := m.Query(ctx, query)
	if len(items) == 0 {
		return nil, err
	}
	return &items[0], nil
}

// A ModelChange is an item's latest state. Item is nil if it was deleted or no longer matches.
type ModelChange[T any] struct {
	ID   string
	Item *T
}

// Watch runs a query without a limit. It returns the result, and a stream of every later change of it. The context
// applies only to opening the watch.
func (m Model[T]) Watch(ctx context.Context, query ModelQuery) ([]T, *Stream[ModelChange[T]], error) {
	watch, err := selectWith(ctx, m.handle, query, apiModelWatchOpen)
	if err != nil {
		return nil, nil, err
	}
	snapshot, err := apiModelWatchSnapshot(ctx, watch)
	if err != nil {
		watch.close()
		return nil, nil, err
	}
	return convertAll(snapshot, m.item), newStream(func(ctx context.Context) ([]ModelChange[T], error) {
		items, err := apiModelWatchNext(ctx, watch)
		return convertAll(items, m.change), err // m keeps the model from being collected
	}, watch.close), nil
}

func (m Model[T]) change(i apiModelItem) ModelChange[T] {
	if i.removed {
		return ModelChange[T]{ID: i.id}
	}
	item := m.item(i)
	return ModelChange[T]{i.id, &item}
}

func (m Model[T]) write(ctx context.Context, action int32, id string, u MemoryUpdate) (item T, err error) {
	text := func(given *string) string {
		if given == nil {
			return ""
		}
		return *given
	}
	written, err := apiModelWrite(ctx, m.handle, action, id, u.Content != nil, text(u.Content), u.Tags != nil, u.Tags,
		u.Source != nil, text(u.Source), int32(u.Mark))
	if err != nil {
		return item, err
	}
	return m.item(written), nil
}

// Delete deletes an item and returns it. Error: ErrNotFound.
func (m Model[T]) Delete(ctx context.Context, id string) (T, error) {
	return m.write(ctx, apiModelActionRemove, id, MemoryUpdate{})
}

// Export returns all items as JSON Lines.
func (m Model[T]) Export(ctx context.Context) ([]byte, error) { return apiModelExport(ctx, m.handle) }

// Import adds or replaces the items of an export, and returns their number. With a bad line, it changes nothing.
func (m Model[T]) Import(ctx context.Context, lines []byte) (int, error) {
	result, err := apiModelImport(ctx, m.handle, lines)
	return int(result.count), err
}

func markOf(marked bool) Mark {
	if marked {
		return apiModelMarkYes
	}
	return 0
}

func (i apiModelItem) times() (created, updated time.Time) {
	return time.UnixMicro(int64(i.createdUs)), time.UnixMicro(int64(i.updatedUs))
}

// Tasks is the task model of a log. Close it when done.
type Tasks struct{ Model[Task] }

// Tasks opens the task model of the log with this name.
func (n *Node) Tasks(ctx context.Context, name string) (*Tasks, error) {
	handle, err := apiModelOpen(ctx, n, apiModelKindTasks, name)
	if err != nil {
		return nil, err
	}
	return &Tasks{Model[Task]{FoldProgress{handle}, func(i apiModelItem) Task {
		created, updated := i.times()
		return Task{i.id, i.text, i.marked, i.tags, created, updated}
	}}}, nil
}

// Create adds a task. It ignores the times, and an empty ID becomes a random one. Error: ErrAlreadyExists.
func (t *Tasks) Create(ctx context.Context, task Task) (Task, error) {
	return t.write(ctx, apiModelActionCreate, task.ID, MemoryUpdate{&task.Title, markOf(task.Completed), task.Tags, nil})
}

// A TaskUpdate changes the fields that are not zero. Tags that are empty but not nil remove all tags.
type TaskUpdate struct {
	Title *string
	Mark  Mark
	Tags  []string
}

// Update changes a task. Error: ErrNotFound.
func (t *Tasks) Update(ctx context.Context, id string, update TaskUpdate) (Task, error) {
	return t.write(ctx, apiModelActionUpdate, id, MemoryUpdate{update.Title, update.Mark, update.Tags, nil})
}

// Complete marks a task as completed. Error: ErrNotFound.
func (t *Tasks) Complete(ctx context.Context, id string) (Task, error) {
	return t.Update(ctx, id, TaskUpdate{Mark: Completed})
}

// Memories is the memory model of a log. Close it when done.
type Memories struct{ Model[Memory] }

// Memories opens the memory model of the log with this name.
func (n *Node) Memories(ctx context.Context, name string) (*Memories, error) {
	handle, err := apiModelOpen(ctx, n, apiModelKindMemories, name)
	if err != nil {
		return nil, err
	}
	return &Memories{Model[Memory]{FoldProgress{handle}, func(i apiModelItem) Memory {
		created, updated := i.times()
		return Memory{i.id, i.text, i.marked, i.tags, i.source, created, updated}
	}}}, nil
}

// Store adds a memory. It ignores the times, and an empty ID becomes a random one. Error: ErrAlreadyExists.
func (m *Memories) Store(ctx context.Context, memory Memory) (Memory, error) {
	fields := MemoryUpdate{&memory.Content, markOf(memory.Pinned), memory.Tags, &memory.Source}
	return m.write(ctx, apiModelActionCreate, memory.ID, fields)
}

// A MemoryUpdate changes the fields that are not zero. Tags that are empty but not nil remove all tags.
type MemoryUpdate struct {
	Content *string
	Mark    Mark
	Tags    []string
	Source  *string
}

// Update changes a memory. Error: ErrNotFound.
func (m *Memories) Update(ctx context.Context, id string, update MemoryUpdate) (Memory, error) {
	return m.write(ctx, apiModelActionUpdate, id, update)
}
