package aspen

// #include "bridge.h"
import "C"

import (
	"context"
	"fmt"
	"sync/atomic"
	"unsafe"
)

// A Store is a named store, with its own keys, revisions, leases, objects, jobs, daemons and actors. It needs no
// closing: its workers, hosts and locks end with the node.
type Store struct{ node *Node }

// A storeHandle is a node's way to one store. The node frees it when it closes.
type storeHandle struct {
	pointer      *C.aspen_node_t
	storeName    string
	hostsDaemons atomic.Bool
	hostsActors  atomic.Bool
}

// StoreInfo describes a named store.
type StoreInfo struct {
	Name     string
	ID       uint64   // differs for a later store of the same name
	Replicas int      // that it has when there are enough members
	Nodes    []string // the ids of the members that are to hold it
}

// StoreOptions are the options of a new store.
type StoreOptions struct {
	Replicas uint32 // 1 to 7; 0: 3
}

// Store returns the store with this name, or with "" the default one. It does not wait: calls fail with ErrNotFound
// while there is no such store, and for good once the one that they used is deleted.
func (n *Node) Store(name string) *Store {
	n.mu.RLock()
	defer n.mu.RUnlock()
	var pointer *C.aspen_node_t
	if n.closing || C.aspen_node_store(n.pointer, apiErrorText(name), &pointer) != C.ASPEN_OK {
		return &Store{n.in(&storeHandle{storeName: name})} // every call on it fails
	}
	serial := uint64(C.aspen_node_store_serial(pointer))
	n.storesMu.Lock()
	defer n.storesMu.Unlock()
	if n.stores[serial] == nil {
		n.stores[serial] = &storeHandle{pointer: pointer, storeName: name}
	} else {
		C.aspen_node_free(pointer)
	}
	return &Store{n.in(n.stores[serial])}
}

// CreateStore creates an empty store. It needs the admin permission. Errors: ErrAlreadyExists, ErrLimitExceeded (256
// stores), ErrUnsupported (a member runs an older release).
func (n *Node) CreateStore(ctx context.Context, name string, options StoreOptions) (*Store, error) {
	if err := apiStoreCreate(ctx, n, name, options.Replicas); err != nil {
		return nil, err
	}
	return n.Store(name), nil
}

// SetStoreReplicas sets a store's number of replicas, from 1 to 7. The moves follow. It needs the admin permission.
// Errors: ErrNotFound, ErrUnsupported (a member runs an older release).
func (n *Node) SetStoreReplicas(ctx context.Context, name string, replicas uint32) error {
	return apiStoreSetReplicas(ctx, n, name, replicas)
}

// DeleteStore deletes a store with all that is in it. It needs the admin permission. Error: ErrNotFound.
func (n *Node) DeleteStore(ctx context.Context, name string) error {
	return apiStoreDelete(ctx, n, name)
}

// Stores returns the named stores that this node's ticket may use, by name.
func (n *Node) Stores(ctx context.Context) ([]StoreInfo, error) {
	stores, err := apiStoreList(ctx, n)
	return convertAll(stores, func(s apiStoreInfo) StoreInfo {
		return StoreInfo{s.name, s.id, int(s.replicas), s.nodes}
	}), err
}

// Name is the store's name; "" is the default store.
func (s *Store) Name() string { return s.node.storeName }

// PartitionOf tells which of count partitions has the key, from 0. It is the same in every language.
func PartitionOf(key []byte, count uint32) uint32 {
	return uint32(C.aspen_partition_of(unsafe.Pointer(&lend(key)[0]), C.size_t(len(key)), C.uint32_t(count)))
}

func (n *Node) in(store *storeHandle) *Node {
	return &Node{nodeState: n.nodeState, storeHandle: store, root: n}
}

func (n *Node) storeHandles() (all []*storeHandle) {
	n.storesMu.Lock()
	defer n.storesMu.Unlock()
	for _, store := range n.stores {
		all = append(all, store)
	}
	return all
}

func storeTitle(name string) string {
	if name == "" {
		return "the default store"
	}
	return `the store "` + name + `"`
}

func (h *storeHandle) checkItem(item *QueueItem) error {
	if item.queue.node.storeName == h.storeName {
		return nil
	}
	return localError(ErrInvalidArgument, fmt.Sprintf(
		"the item belongs to %s, but the call is on %s; a transaction, fence or dependency stays in one store",
		storeTitle(item.queue.node.storeName), storeTitle(h.storeName)))
}
