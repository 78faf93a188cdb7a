//go:build cgo

package aspen

import (
	"bytes"
	"context"
	"math/rand"
	"strconv"
)

// Partitions spread keys, a queue or actors over a fixed number of stores by hash.
type Partitions struct{ stores []*Store }

// PartitionsOptions are the options of Node.Partitions.
type PartitionsOptions struct {
	Create   bool   // creates them if they are new; a creation that was cut short can be repeated
	Replicas uint32 // of each that it creates; 0: 3
}

// Partitions returns the stores NAME-0, NAME-1 and so on, count of them. Errors: ErrInvalidArgument (there is another
// count of them), ErrNotFound, and those of CreateStore.
func (n *Node) Partitions(ctx context.Context, name string, count uint32, o PartitionsOptions) (*Partitions, error) {
	if err := apiStorePartitions(ctx, n, name, count, o.Create, o.Replicas); err != nil {
		return nil, err
	}
	stores := make([]*Store, count)
	for i := range stores {
		stores[i] = n.Store(name + "-" + strconv.Itoa(i))
	}
	return &Partitions{stores}, nil
}

// Stores returns all partitions, by number.
func (p *Partitions) Stores() []*Store { return append([]*Store(nil), p.stores...) }

// Of returns the store of a key, of an item's key or of an actor's id.
func (p *Partitions) Of(key []byte) *Store { return p.stores[PartitionOf(key, uint32(len(p.stores)))] }

// Range is KV.Range over all partitions, in key order. It fails if one is unavailable, and takes no Revision.
func (p *Partitions) Range(ctx context.Context, options RangeOptions) *Cursor {
	cursor := newCursor(ctx, options, nil)
	if cursor.err == nil && options.Revision != 0 {
		cursor.err = localError(ErrInvalidArgument, "each partition has its own revisions; read one store at a revision")
	}
	cursor.merged = &mergedRange{due: convertAll(p.stores, func(s *Store) *Cursor { return s.KV().Range(ctx, options) })}
	return cursor
}

// A mergedRange gives an entry only when every cursor has ended or has a later one, so a failed one hides no key.
type mergedRange struct{ due, ready []*Cursor }

// next gives one entry, or none at the end.
func (m *mergedRange) next(reverse bool) ([]Entry, error) {
	for _, cursor := range m.due {
		if cursor.Next() {
			m.ready = append(m.ready, cursor)
		} else if cursor.Err() != nil {
			return nil, cursor.Err()
		}
	}
	if len(m.ready) == 0 {
		return nil, nil
	}
	for i, cursor := range m.ready {
		if (bytes.Compare(cursor.entry.Key, m.ready[0].entry.Key) < 0) != reverse {
			m.ready[0], m.ready[i] = cursor, m.ready[0]
		}
	}
	m.due, m.ready = append(m.due[:0], m.ready[0]), m.ready[1:]
	return []Entry{m.due[0].entry}, nil
}

// Partitioned has a worker or a host for each partition.
type Partitioned[T interface{ Close() }] []T

// Close closes all.
func (parts Partitioned[T]) Close() {
	for _, part := range parts {
		part.Close()
	}
}

func startInAll[T interface{ Close() }](p *Partitions, start func(*Store) (T, error)) (Partitioned[T], error) {
	var parts Partitioned[T]
	for _, store := range p.stores {
		part, err := start(store)
		if err != nil {
			parts.Close()
			return nil, err
		}
		parts = append(parts, part)
	}
	return parts, nil
}

// RegisterActors is Actors.Register in every partition: in all, or in none.
func (p *Partitions) RegisterActors(ctx context.Context, kind string, create func() any,
	options ...ActorOptions) (Partitioned[*ActorHost], error) {
	o := lastOrZero(options)
	o.partitions = uint32(len(p.stores))
	return startInAll(p, func(s *Store) (*ActorHost, error) { return s.Actors().Register(ctx, kind, create, o) })
}

// CallActor is Actors.Call in the partition of id.
func (p *Partitions) CallActor(ctx context.Context, kind, id, method string, args ...any) (Body, error) {
	return p.Of([]byte(id)).Actors().Call(ctx, kind, id, method, args...)
}

// A PartitionedQueue is a queue of one name in each partition. Items with the same key share a partition and keep
// their order.
type PartitionedQueue struct {
	partitions *Partitions
	name       string
	options    QueueOptions
}

// Queue returns the queue with this name. The options apply to each partition.
func (p *Partitions) Queue(name string, options QueueOptions) *PartitionedQueue {
	return &PartitionedQueue{p, name, options}
}

// Put is Queue.Put in the partition of the ItemKey, or else of the ItemDedupID, or else in any. The id counts within it.
func (q *PartitionedQueue) Put(ctx context.Context, data []byte, options ...ItemOption) (uint64, error) {
	store := q.partitions.stores[rand.Intn(len(q.partitions.stores))]
	if item := itemOptionsOf(options); item.key != "" {
		store = q.partitions.Of([]byte(item.key))
	} else if item.dedupID != "" {
		store = q.partitions.Of([]byte(item.dedupID))
	}
	return store.Queue(q.name, q.options).Put(ctx, data, options...)
}

// Work is Queue.Work in every partition, with that concurrency in each. It starts all workers, or none.
func (q *PartitionedQueue) Work(ctx context.Context, concurrency int,
	handler func(context.Context, *QueueItem) error) (Partitioned[*Worker], error) {
	return startInAll(q.partitions, func(s *Store) (*Worker, error) {
		return s.Queue(q.name, q.options).Work(ctx, concurrency, handler)
	})
}
