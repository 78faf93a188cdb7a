//go:build cgo

package aspen

import "context"

// Consistency selects how a collection is read. The default is StrongRead.
type Consistency int

// The consistency levels.
const (
	StrongRead Consistency = iota // sees every write that completed before it
	LocalRead                     // needs no quorum and may be stale
)

func readsLocally(levels []Consistency) bool {
	return len(levels) > 0 && levels[len(levels)-1] == LocalRead
}

// A CollectionItem has the fields that its kind of collection uses.
type CollectionItem struct {
	Key      []byte
	Value    []byte
	Index    int
	Priority int64
}

// A ChangeKind says what happened to an item.
type ChangeKind string

// The kinds of changes.
const (
	ChangePut    ChangeKind = "put"
	ChangeInsert ChangeKind = "insert" // only in a list
	ChangeRemove ChangeKind = "remove" // only the key or index is given
)

var changeKinds = map[int32]ChangeKind{
	apiCollectionChangePut:    ChangePut,
	apiCollectionChangeInsert: ChangeInsert,
	apiCollectionChangeRemove: ChangeRemove,
}

// A CollectionChange is a change of one item.
type CollectionChange struct {
	CollectionItem
	Kind     ChangeKind
	Revision uint64
}

func toCollectionItem(i apiCollectionItem) CollectionItem {
	return CollectionItem{Key: i.key, Value: i.value, Index: int(i.index), Priority: i.priority}
}

func toCollectionChange(i apiCollectionItem) CollectionChange {
	return CollectionChange{toCollectionItem(i), changeKinds[i.change], i.revision}
}

// A Collection has the methods that all kinds share. It exists while it has items. Its calls fail with ErrWrongKind if
// another kind of object has its name.
type Collection struct {
	node *Node
	kind int32
	name string
}

// Size returns the number of items.
func (c Collection) Size(ctx context.Context, level ...Consistency) (int, error) {
	return sizeIn(c.read(ctx, apiCollectionQuerySize, nil, 0, level))
}

// Clear deletes the collection and returns the number of its items. A large one takes several steps.
func (c Collection) Clear(ctx context.Context) (int, error) {
	return countIn(c.write(ctx, apiCollectionActionClear, nil, nil, 0))
}

// Items streams the items of one revision, in order. The context applies only to opening the stream.
func (c Collection) Items(ctx context.Context, level ...Consistency) (*Stream[CollectionItem], error) {
	feed, err := apiCollectionFeedOpen(ctx, c.node, c.kind, c.name, true, false, readsLocally(level), 0)
	if err != nil {
		return nil, err
	}
	info, err := apiCollectionFeedDescribe(ctx, feed)
	if err != nil {
		feed.close()
		return nil, err
	}
	stream := feedStream(feed, toCollectionItem)
	stream.revision = info.revision
	stream.isCall = true // a closed node must not look like the end of the items
	return stream, nil
}

// CollectionWatchOptions configure a watch.
type CollectionWatchOptions struct {
	Initial  bool   // deliver the current items first
	Revision uint64 // or else: the first revision whose changes are delivered; 0: the next one
}

// Watch delivers every change in order. The context applies only to opening the watch.
func (c Collection) Watch(ctx context.Context, options CollectionWatchOptions) (*Stream[CollectionChange], error) {
	feed, err := apiCollectionFeedOpen(ctx, c.node, c.kind, c.name, options.Initial, true, false, options.Revision)
	if err != nil {
		return nil, err
	}
	return feedStream(feed, toCollectionChange), nil
}

func feedStream[T any](feed *apiCollectionFeed, convert func(apiCollectionItem) T) *Stream[T] {
	return newStream(func(ctx context.Context) ([]T, error) {
		items, err := apiCollectionFeedNext(ctx, feed)
		return convertAll(items, convert), err
	}, feed.close)
}

func (c Collection) read(ctx context.Context, query int32, key []byte, index int,
	level []Consistency) (apiCollectionResult, error) {
	return apiCollectionRead(ctx, c.node, c.kind, c.name, query, key, int64(index), readsLocally(level))
}

func (c Collection) write(ctx context.Context, action int32, keys, values [][]byte,
	number int64) (apiCollectionResult, error) {
	return apiCollectionWrite(ctx, c.node, c.kind, c.name, action, keys, values, number, nil)
}

func (c Collection) put(ctx context.Context, keys, values [][]byte, number int64) error {
	_, err := c.write(ctx, apiCollectionActionPut, keys, values, number)
	return err
}

func (c Collection) swap(ctx context.Context, keys [][]byte, expected, value []byte) (bool, error) {
	return hitIn(apiCollectionWrite(ctx, c.node, c.kind, c.name, apiCollectionActionSwap, keys, noneOrOne(value), 0,
		noneOrOne(expected)))
}

func noneOrOne(value []byte) [][]byte {
	if value == nil {
		return nil
	}
	return [][]byte{value}
}

func sizeIn(r apiCollectionResult, err error) (int, error)  { return int(r.size), err }
func countIn(r apiCollectionResult, err error) (int, error) { return int(r.count), err }
func hitIn(r apiCollectionResult, err error) (bool, error)  { return r.count > 0, err }

func valueIn(r apiCollectionResult, err error) ([]byte, error) {
	if r.count == 0 {
		return nil, err
	}
	return r.value, nil
}

func itemIn(r apiCollectionResult, err error) (*CollectionItem, error) {
	if r.count == 0 {
		return nil, err
	}
	return &CollectionItem{Key: r.key, Value: r.value, Priority: r.priority}, nil
}
