package aspen

// #include "bridge.h"
import "C"

import "context"

// A Fence is a lock's name and a fencing token. Another process can use it to write on the holder's behalf.
type Fence struct {
	Name  string
	Token uint64 // higher than that of every earlier holder
}

// FencedKV has the writes of KV. Each fails with ErrFenced, and writes nothing, unless its fence still holds the lock.
type FencedKV interface {
	Put(ctx context.Context, key, value []byte, options ...PutOption) (uint64, error)
	Swap(ctx context.Context, key, value []byte, options ...PutOption) (SwapResult, error)
	CAS(ctx context.Context, key, value []byte, expect Expect, options ...PutOption) (CASResult, error)
	Delete(ctx context.Context, key []byte, options ...DeleteOption) (DeleteResult, error)
	DeleteRange(ctx context.Context, keys KeyRange) (uint64, error)
	Batch() *Batch
	Transact(ctx context.Context, fn func(tx *Txn) error, options ...TransactOption) error
}

// Fenced makes writes conditional on a lock, a permit or a leadership: kv.Fenced(held.Fence).Put(ctx, key, value).
func (kv *KV) Fenced(fence Fence) FencedKV { return &KV{node: kv.node, fence: &fence} }

// Fence makes the commit fail with ErrFenced unless fence still holds its lock.
func (d *draft) Fence(fence Fence) error {
	return d.change(func() C.int32_t { return C.aspen_txn_fence(d.pointer, fence.name(), fence.token()) })
}

func (f *Fence) name() *C.char {
	if f == nil {
		return nil
	}
	return apiErrorText(f.Name) // a NUL must not shorten it to another lock's name
}

func (f *Fence) token() C.uint64_t {
	if f == nil {
		return 0
	}
	return C.uint64_t(f.Token)
}
