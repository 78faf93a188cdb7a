package aspen

// #include <stdlib.h>
// #include "bridge.h"
import "C"

import (
	"context"
	"encoding/json"
	"os"
	"strings"
	"unsafe"
)

// Compact forgets what the keys were before the revision: reads at earlier ones give ErrCompacted. It gives the oldest
// revision that can still be read. Errors: ErrInvalidArgument (one to come), ErrPermissionDenied.
func (kv *KV) Compact(ctx context.Context, revision uint64) (uint64, error) {
	op, err := kv.node.run(ctx, direct(func(c *directCall) C.int32_t {
		return C.aspen_kv_compact(kv.node.pointer, C.uint64_t(revision), c.options(ctx), c.queue, c.tag, &c.op)
	}))
	if err != nil {
		return 0, err
	}
	defer op.free()
	return uint64(op.result.revision), nil
}

// A Quota bounds what all keys with a prefix may come to.
type Quota struct {
	Prefix   []byte
	BytesMax uint64 // of keys and values; 0: any
	KeysMax  uint64 // 0: any
	Bytes    uint64 // that there are; SetQuota does not look at it
	Keys     uint64
	Counting bool // keys that were there before are still being counted; until then it refuses nothing
	// CoversAll makes BytesMax also limit the prefix's queues, collections, jobs, daemons, logs and blobs.
	CoversAll bool
	Use       map[string]uint64 // Bytes by kind of data ("keys", "queues", ...), with CoversAll
	// KeysOnly ends CoversAll. With neither, the 0.4 defaults keep what a quota covers, unless it came from Quotas.
	KeysOnly bool
}

// SetQuota sets the quota of its prefix; with both limits 0 it has none any more. Writes that would exceed it give
// ErrQuotaExceeded; it can be set below what there is, and what shrinks is always allowed. Many keys that are there
// already are counted in the background; until then it refuses nothing, and Quotas says so. Errors: ErrLimitExceeded
// (too many), ErrPermissionDenied.
func (kv *KV) SetQuota(ctx context.Context, quota Quota) error {
	p := lend(quota.Prefix)
	var coversAll C.uint8_t = C.ASPEN_COVERS_DEFAULT
	if quota.CoversAll && !quota.KeysOnly {
		coversAll = C.ASPEN_COVERS_ALL
	} else if quota.KeysOnly || quota.Use != nil {
		coversAll = C.ASPEN_COVERS_KEYS
	}
	op, err := kv.node.run(ctx, direct(func(c *directCall) C.int32_t {
		return C.aspen_quota_set_covering(kv.node.pointer, unsafe.Pointer(&p[0]), C.size_t(len(quota.Prefix)),
			C.uint64_t(quota.BytesMax), C.uint64_t(quota.KeysMax), coversAll, c.options(ctx), c.queue, c.tag, &c.op)
	}))
	if err == nil {
		op.free()
	}
	return err
}

// Quotas gives all quotas, by prefix.
func (kv *KV) Quotas(ctx context.Context) ([]Quota, error) {
	op, err := kv.node.run(ctx, direct(func(c *directCall) C.int32_t {
		return C.aspen_quota_list(kv.node.pointer, c.options(ctx), c.queue, c.tag, &c.op)
	}))
	if err != nil {
		return nil, err
	}
	defer op.free()
	quotas := make([]Quota, int(C.aspen_op_quota_count(op.result.op)))
	for i := range quotas {
		var from C.aspen_quota_t
		C.aspen_op_quota(op.result.op, C.size_t(i), &from)
		quotas[i] = Quota{
			Prefix:   clone(borrow(from.prefix, from.prefix_size)),
			BytesMax: uint64(from.bytes_max),
			KeysMax:  uint64(from.keys_max),
			Bytes:    uint64(from.bytes),
			Keys:     uint64(from.keys),
			Counting: C.aspen_op_quota_counting(op.result.op, C.size_t(i)) != 0,
		}
		use := map[string]uint64{}
		for {
			var bytes C.uint64_t
			kind := C.aspen_op_quota_use(op.result.op, C.size_t(i), C.size_t(len(use)), &bytes)
			if kind == nil {
				break
			}
			use[C.GoString(kind)] = uint64(bytes)
			quotas[i].CoversAll, quotas[i].Use = true, use
		}
	}
	return quotas, nil
}

// RemoveMember moves a member's logs and blobs to the others, takes it out of every Raft group, and removes it. It
// tells whether it was one, false when it had been removed before. It stops, serves what it is asked through the
// others, and does not come back by itself; with an empty directory and a ticket the machine can join anew. A leader
// hands over first. A context without a deadline allows 10 minutes; a call that was cut short can be repeated.
// Errors: ErrInvalidArgument (not a node id, the only voter, or objects would lose their only copy or their quorum;
// it names them), ErrUnavailable (copies stopped moving), ErrNotFound (no member, nor removed lately),
// ErrPermissionDenied (this node was not opened with a ticket that lets nodes be members, with all keys),
// ErrDeadlineExceeded (for 10 s another change of members was under way, or of the voters that would stay no majority
// answered; the message says which).
func (n *Node) RemoveMember(ctx context.Context, nodeID string) (bool, error) {
	return n.RemoveMemberWith(ctx, nodeID, RemovalOptions{})
}

// RemovalOptions are the options of RemoveMemberWith.
type RemovalOptions struct {
	Force bool // accept the loss of an only copy or of a quorum; this is audited
}

// RemoveMemberWith is RemoveMember with options.
func (n *Node) RemoveMemberWith(ctx context.Context, nodeID string, o RemovalOptions) (bool, error) {
	if err := refuseInDaemon(ctx); err != nil {
		return false, err
	}
	removal, err := apiMemberDecommission(ctx, n, nodeID, o.Force)
	return removal.wasMember, err
}

// ForgetGroup stops reporting a program's Raft group as lost. It needs the admin permission. Errors: ErrNotFound,
// ErrInvalidArgument (a member still has a part in it).
func (n *Node) ForgetGroup(ctx context.Context, number uint64) error {
	if err := refuseInDaemon(ctx); err != nil {
		return err
	}
	return apiGroupForget(ctx, n, number)
}

// TransferLeadership has the voter with the node id to lead; of "", any other than who leads now. It gives the node id
// of who leads then; writes wait meanwhile. Errors: ErrInvalidArgument (not a node id), ErrNotFound (not a voter, or of
// "": no other one is in contact), ErrPermissionDenied (as RemoveMember), ErrDeadlineExceeded (it could not take over).
func (n *Node) TransferLeadership(ctx context.Context, to string) (string, error) {
	if err := refuseInDaemon(ctx); err != nil {
		return "", err
	}
	if strings.IndexByte(to, 0) >= 0 {
		return "", localError(ErrInvalidArgument, "text with a NUL in it")
	}
	var text *C.char
	if to != "" {
		text = C.CString(to)
		defer C.free(unsafe.Pointer(text))
	}
	op, err := n.run(ctx, direct(func(c *directCall) C.int32_t {
		return C.aspen_leader_transfer(n.pointer, text, c.options(ctx), c.queue, c.tag, &c.op)
	}))
	if err != nil {
		return "", err
	}
	defer op.free()
	return C.GoString(op.result.text), nil
}

// A BackupManifest is what a backup holds.
type BackupManifest struct {
	Revision  uint64          `json:"revision"`
	NetworkID string          `json:"network_id"`
	NodeID    string          `json:"node_id"` // of the member that made it
	Keys      uint64          `json:"keys"`
	Bytes     uint64          `json:"bytes"` // of its files
	JSON      json.RawMessage `json:"-"`     // all of it, as aspen.h describes it
}

// A BackupOption changes how a backup is made.
type BackupOption func(*backupOptions)

type backupOptions struct {
	consistency C.int32_t
	code        string
	omitStores  []string
}

// BackupCode writes each file as the shards of an erasure code such as "4+2".
func BackupCode(code string) BackupOption {
	return func(options *backupOptions) { options.code = code }
}

// BackupOmitStores leaves out those named stores and their logs.
func BackupOmitStores(names ...string) BackupOption {
	return func(options *backupOptions) { options.omitStores = append(options.omitStores, names...) }
}

// BackupStale takes what the nearest member has; otherwise a backup holds what was acknowledged before it began.
func BackupStale() BackupOption {
	return func(options *backupOptions) { options.consistency = C.ASPEN_READ_STALE }
}

// Backup writes the store, as it is at one revision, into the directory dir, which is made or must be empty. Any node
// can be asked, while the network goes on; without a deadline it takes as long as it takes. A new node begins with it:
// NodeOptions.RestoreFrom. Errors: ErrAlreadyExists (something is in the directory), ErrIO, ErrCorrupt, ErrOverloaded,
// ErrPermissionDenied.
func (n *Node) Backup(ctx context.Context, dir string, options ...BackupOption) (*BackupManifest, error) {
	if strings.IndexByte(dir, 0) >= 0 {
		return nil, localError(ErrInvalidArgument, "text with a NUL in it")
	}
	text := C.CString(dir)
	defer C.free(unsafe.Pointer(text))
	return n.backup(ctx, text, 0, options)
}

// BackupTo is as Backup, but writes a tar archive to the file, which may be a pipe.
func (n *Node) BackupTo(ctx context.Context, file *os.File, options ...BackupOption) (*BackupManifest, error) {
	return n.backup(ctx, nil, C.int32_t(file.Fd()), options)
}

func (n *Node) backup(ctx context.Context, dir *C.char, stream C.int32_t, given []BackupOption) (*BackupManifest, error) {
	options := backupOptions{consistency: C.ASPEN_READ_LINEARIZABLE}
	for _, option := range given {
		option(&options)
	}
	code := C.CString(options.code)
	defer C.free(unsafe.Pointer(code))
	var in apiInputs
	defer in.release(n)
	omitted := in.textList("a store's name", options.omitStores)
	if in.err != nil {
		return nil, in.err
	}
	op, err := n.run(ctx, direct(func(c *directCall) C.int32_t {
		wanted := C.aspen_backup_options_t{struct_size: C.sizeof_aspen_backup_options_t, stream: stream,
			consistency: options.consistency, timeout_ns: timeout(ctx), code: code,
			omit_stores: omitted, omit_stores_count: C.size_t(len(options.omitStores))}
		return C.aspen_backup(n.pointer, dir, &wanted, c.queue, c.tag, &c.op)
	}))
	if err != nil {
		return nil, err
	}
	defer op.free()
	manifest := &BackupManifest{JSON: json.RawMessage(C.GoString(op.result.text))}
	if err := json.Unmarshal(manifest.JSON, manifest); err != nil {
		return nil, localError(ErrInternal, "the manifest is not what this package expects: "+err.Error())
	}
	return manifest, nil
}

// A Verification is what a look at all of a directory has found.
type Verification struct {
	OK       bool            `json:"ok"`   // nothing is wrong with it
	Kind     string          `json:"kind"` // node or backup
	Problems []Problem       `json:"problems"`
	JSON     json.RawMessage `json:"-"` // all of it, as aspen.h describes it
}

// A Problem is what is wrong with a directory.
type Problem struct {
	Code    string `json:"code"` // a name of the error table, mostly CORRUPT
	Message string `json:"message"`
}

// Verify looks at all of a node's or a backup's directory that no node is using, and changes nothing. What is damaged
// is in the result. Errors: ErrNotFound (it is neither), ErrInUse.
func Verify(ctx context.Context, dir string) (*Verification, error) {
	if strings.IndexByte(dir, 0) >= 0 {
		return nil, localError(ErrInvalidArgument, "text with a NUL in it")
	}
	text := C.CString(dir)
	defer C.free(unsafe.Pointer(text))
	var report string
	err := runReporting(ctx, direct(func(c *directCall) C.int32_t {
		return C.aspen_verify(text, c.queue, c.tag, &c.op)
	}), &report)
	if report == "" {
		return nil, err
	}
	found := &Verification{JSON: json.RawMessage(report)}
	if err := json.Unmarshal(found.JSON, found); err != nil {
		return nil, localError(ErrInternal, "the report is not what this package expects: "+err.Error())
	}
	return found, nil
}
