//go:build cgo

package aspen

import "context"

// KV is Node.KV, in this store.
func (s *Store) KV() *KV { return s.node.KV() }

// Jobs is Node.Jobs, in this store.
func (s *Store) Jobs() *Jobs { return s.node.Jobs() }

// Actors is Node.Actors, in this store.
func (s *Store) Actors() *Actors { return s.node.Actors() }

// Daemons is Node.Daemons, in this store.
func (s *Store) Daemons() *Daemons { return s.node.Daemons() }

// Scope is Node.Scope, in this store.
func (s *Store) Scope(ctx context.Context, o ScopeOptions) (*Scope, error) {
	return s.node.Scope(ctx, o)
}

// Queue is Node.Queue, in this store.
func (s *Store) Queue(name string, options QueueOptions) *Queue { return s.node.Queue(name, options) }

// Queues is Node.Queues, in this store.
func (s *Store) Queues(ctx context.Context) ([]QueueInfo, error) { return s.node.Queues(ctx) }

// Registry is Node.Registry, in this store.
func (s *Store) Registry() *Registry { return s.node.Registry() }

// Admin is Node.Admin, in this store.
func (s *Store) Admin() *Admin { return s.node.Admin() }

// Plugins is Node.Plugins, in this store.
func (s *Store) Plugins() Plugins { return s.node.Plugins() }

// Docs is Node.Docs, in this store.
func (s *Store) Docs() Docs { return s.node.Docs() }

// Secrets is Node.Secrets, in this store.
func (s *Store) Secrets(vault string) Secrets { return s.node.Secrets(vault) }

// SQL is Node.SQL, in this store.
func (s *Store) SQL(ctx context.Context, query string, params ...any) (*SQLRows, error) {
	return s.node.SQL(ctx, query, params...)
}

// SQLWith is Node.SQLWith, in this store.
func (s *Store) SQLWith(ctx context.Context, options SQLOptions, query string, params ...any) (*SQLRows, error) {
	return s.node.SQLWith(ctx, options, query, params...)
}

// Lock is Node.Lock, in this store.
func (s *Store) Lock(ctx context.Context, name string, options LockOptions) (*Held, error) {
	return s.node.Lock(ctx, name, options)
}

// TryLock is Node.TryLock, in this store.
func (s *Store) TryLock(ctx context.Context, name string, options LockOptions) (*Held, error) {
	return s.node.TryLock(ctx, name, options)
}

// LockAll is Node.LockAll, in this store.
func (s *Store) LockAll(ctx context.Context, names []string, options LockOptions) (*Held, error) {
	return s.node.LockAll(ctx, names, options)
}

// Locks is Node.Locks, in this store.
func (s *Store) Locks(ctx context.Context, prefix string) ([]LockClaim, error) {
	return s.node.Locks(ctx, prefix)
}

// Semaphore is Node.Semaphore, in this store.
func (s *Store) Semaphore(name string, permits uint32, options HoldOptions) *Semaphore {
	return s.node.Semaphore(name, permits, options)
}

// Election is Node.Election, in this store.
func (s *Store) Election(name string, options HoldOptions) *Election {
	return s.node.Election(name, options)
}

// Barrier is Node.Barrier, in this store.
func (s *Store) Barrier(ctx context.Context, name string, parties uint32, options HoldOptions) (*Barrier, error) {
	return s.node.Barrier(ctx, name, parties, options)
}

// Counter is Node.Counter, in this store.
func (s *Store) Counter(name string) *Counter { return s.node.Counter(name) }

// Sequence is Node.Sequence, in this store.
func (s *Store) Sequence(name string, options SequenceOptions) *Sequence {
	return s.node.Sequence(name, options)
}

// RateLimiter is Node.RateLimiter, in this store.
func (s *Store) RateLimiter(name string, rate float64, options RateLimiterOptions) *RateLimiter {
	return s.node.RateLimiter(name, rate, options)
}

// Map is Node.Map, in this store.
func (s *Store) Map(name string) *Map { return s.node.Map(name) }

// Set is Node.Set, in this store.
func (s *Store) Set(name string) *Set { return s.node.Set(name) }

// List is Node.List, in this store.
func (s *Store) List(name string) *List { return s.node.List(name) }

// Cell is Node.Cell, in this store.
func (s *Store) Cell(name string) *Cell { return s.node.Cell(name) }

// Once is Node.Once, in this store.
func (s *Store) Once(name string) *OnceCell { return s.node.Once(name) }

// PriorityQueue is Node.PriorityQueue, in this store.
func (s *Store) PriorityQueue(name string) *PriorityQueue { return s.node.PriorityQueue(name) }
