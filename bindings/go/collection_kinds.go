//go:build cgo

package aspen

import "context"

// A Map holds keys with values, sorted by key.
type Map struct{ Collection }

// Map returns the replicated map with this name.
func (n *Node) Map(name string) *Map { return &Map{Collection{n, apiCollectionKindMap, name}} }

// Get returns the value, or nil if the key is absent. An empty value is not nil.
func (m *Map) Get(ctx context.Context, key []byte, level ...Consistency) ([]byte, error) {
	return valueIn(m.read(ctx, apiCollectionQueryKey, key, 0, level))
}

// Put stores a value.
func (m *Map) Put(ctx context.Context, key, value []byte) error {
	return m.put(ctx, [][]byte{key}, [][]byte{value}, 0)
}

// Update stores several values atomically.
func (m *Map) Update(ctx context.Context, items map[string][]byte) error {
	var keys, values [][]byte
	for key, value := range items {
		keys, values = append(keys, []byte(key)), append(values, value)
	}
	return m.put(ctx, keys, values, 0)
}

// Remove removes keys and returns how many existed.
func (m *Map) Remove(ctx context.Context, keys ...[]byte) (int, error) {
	return countIn(m.write(ctx, apiCollectionActionRemove, keys, nil, 0))
}

// CompareAndSet replaces expected by value, and reports whether it did. nil means absent.
func (m *Map) CompareAndSet(ctx context.Context, key, expected, value []byte) (bool, error) {
	return m.swap(ctx, [][]byte{key}, expected, value)
}

// A Set holds distinct members, sorted. They are the keys of its items.
type Set struct{ Collection }

// Set returns the replicated set with this name.
func (n *Node) Set(name string) *Set { return &Set{Collection{n, apiCollectionKindSet, name}} }

// Add adds members and returns how many were new.
func (s *Set) Add(ctx context.Context, members ...[]byte) (int, error) {
	return countIn(s.write(ctx, apiCollectionActionPut, members, nil, 0))
}

// Remove removes members and returns how many existed.
func (s *Set) Remove(ctx context.Context, members ...[]byte) (int, error) {
	return countIn(s.write(ctx, apiCollectionActionRemove, members, nil, 0))
}

// Contains reports whether the set has the member.
func (s *Set) Contains(ctx context.Context, member []byte, level ...Consistency) (bool, error) {
	return hitIn(s.read(ctx, apiCollectionQueryKey, member, 0, level))
}

// A List holds values by index. A negative index counts from the end.
type List struct{ Collection }

// List returns the replicated list with this name.
func (n *Node) List(name string) *List { return &List{Collection{n, apiCollectionKindList, name}} }

// Append adds values at the end and returns the new size.
func (l *List) Append(ctx context.Context, values ...[]byte) (int, error) {
	return sizeIn(l.write(ctx, apiCollectionActionAppend, nil, values, 0))
}

// Insert adds values before index and returns the new size. Errors: ErrNotFound (the index is out of range).
func (l *List) Insert(ctx context.Context, index int, values ...[]byte) (int, error) {
	return sizeIn(l.write(ctx, apiCollectionActionInsert, nil, values, int64(index)))
}

// Get returns the value, or nil if the index is out of range.
func (l *List) Get(ctx context.Context, index int, level ...Consistency) ([]byte, error) {
	return valueIn(l.read(ctx, apiCollectionQueryIndex, nil, index, level))
}

// Set replaces a value. Errors: ErrNotFound (the index is out of range).
func (l *List) Set(ctx context.Context, index int, value []byte) error {
	return l.put(ctx, nil, [][]byte{value}, int64(index))
}

// Pop removes and returns a value, or nil if the index is out of range.
func (l *List) Pop(ctx context.Context, index int) ([]byte, error) {
	return valueIn(l.write(ctx, apiCollectionActionPop, nil, nil, int64(index)))
}

// A Cell holds at most one value.
type Cell struct{ Collection }

// Cell returns the replicated cell with this name.
func (n *Node) Cell(name string) *Cell { return &Cell{Collection{n, apiCollectionKindCell, name}} }

// Get returns the value, or nil if the cell is empty.
func (c *Cell) Get(ctx context.Context, level ...Consistency) ([]byte, error) {
	return valueIn(c.read(ctx, apiCollectionQueryKey, nil, 0, level))
}

// Wait waits until there is a value. Only ctx limits the wait.
func (c *Cell) Wait(ctx context.Context) ([]byte, error) {
	return apiCollectionWait(ctx, c.node, c.kind, c.name)
}

// Set stores the value.
func (c *Cell) Set(ctx context.Context, value []byte) error {
	return c.put(ctx, nil, [][]byte{value}, 0)
}

// CompareAndSet replaces expected by value, and reports whether it did. nil means empty.
func (c *Cell) CompareAndSet(ctx context.Context, expected, value []byte) (bool, error) {
	return c.swap(ctx, nil, expected, value)
}

// A OnceCell keeps its first value.
type OnceCell struct{ Collection }

// Once returns the replicated write-once cell with this name.
func (n *Node) Once(name string) *OnceCell {
	return &OnceCell{Collection{n, apiCollectionKindOnce, name}}
}

// Get returns the value, or nil if the cell is empty.
func (o *OnceCell) Get(ctx context.Context, level ...Consistency) ([]byte, error) {
	return valueIn(o.read(ctx, apiCollectionQueryKey, nil, 0, level))
}

// Wait waits until there is a value. Only ctx limits the wait.
func (o *OnceCell) Wait(ctx context.Context) ([]byte, error) {
	return apiCollectionWait(ctx, o.node, o.kind, o.name)
}

// Set stores the value if the cell is empty, and reports whether it did.
func (o *OnceCell) Set(ctx context.Context, value []byte) (bool, error) {
	return hitIn(o.write(ctx, apiCollectionActionPut, nil, [][]byte{value}, 0))
}

// A PriorityQueue holds distinct keys with values, sorted by priority and then by age.
type PriorityQueue struct{ Collection }

// PriorityQueue returns the replicated priority queue with this name.
func (n *Node) PriorityQueue(name string) *PriorityQueue {
	return &PriorityQueue{Collection{n, apiCollectionKindPriorityQueue, name}}
}

// Push adds an item, or replaces the one with this key.
func (p *PriorityQueue) Push(ctx context.Context, key []byte, priority int64, value []byte) error {
	return p.put(ctx, [][]byte{key}, [][]byte{value}, priority)
}

// Get returns the item with this key, or nil.
func (p *PriorityQueue) Get(ctx context.Context, key []byte, level ...Consistency) (*CollectionItem, error) {
	return itemIn(p.read(ctx, apiCollectionQueryKey, key, 0, level))
}

// Remove removes keys and returns how many existed.
func (p *PriorityQueue) Remove(ctx context.Context, keys ...[]byte) (int, error) {
	return countIn(p.write(ctx, apiCollectionActionRemove, keys, nil, 0))
}

// Min returns the first item, or nil.
func (p *PriorityQueue) Min(ctx context.Context, level ...Consistency) (*CollectionItem, error) {
	return itemIn(p.read(ctx, apiCollectionQueryIndex, nil, 0, level))
}

// Max returns the last item, or nil.
func (p *PriorityQueue) Max(ctx context.Context, level ...Consistency) (*CollectionItem, error) {
	return itemIn(p.read(ctx, apiCollectionQueryIndex, nil, -1, level))
}

// PopMin removes and returns the first item, or nil.
func (p *PriorityQueue) PopMin(ctx context.Context) (*CollectionItem, error) {
	return itemIn(p.write(ctx, apiCollectionActionPop, nil, nil, 0))
}

// PopMax removes and returns the last item, or nil.
func (p *PriorityQueue) PopMax(ctx context.Context) (*CollectionItem, error) {
	return itemIn(p.write(ctx, apiCollectionActionPop, nil, nil, -1))
}
