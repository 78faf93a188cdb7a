package aspen

// #include "bridge.h"
import "C"

import "time"

func pinNames(digest, name string) (cDigest, cName *C.char, err error) {
	var in apiInputs
	cDigest, cName = in.text("digest", digest), in.text("name", name)
	return cDigest, cName, in.err
}

// Pin is Blobs.Pin, atomically with the writes. If the blob is missing, Apply returns ErrNotFound.
func (b *Batch) Pin(digest, name string, ttl time.Duration) *Batch {
	cDigest, cName, err := pinNames(digest, name)
	if err != nil {
		return b.refuse(err)
	}
	return b.add(func(batch *C.aspen_batch_t) C.int32_t {
		return C.aspen_batch_pin(batch, cDigest, cName, C.int64_t(ttl))
	})
}

// Unpin is Blobs.Unpin, atomically with the writes.
func (b *Batch) Unpin(digest, name string) *Batch {
	cDigest, cName, err := pinNames(digest, name)
	if err != nil {
		return b.refuse(err)
	}
	return b.add(func(batch *C.aspen_batch_t) C.int32_t { return C.aspen_batch_unpin(batch, cDigest, cName) })
}

// Pin is Blobs.Pin, as part of the commit. If the blob is missing, the commit returns ErrNotFound.
func (d *draft) Pin(digest, name string, ttl time.Duration) error {
	cDigest, cName, err := pinNames(digest, name)
	if err != nil {
		return err
	}
	return d.change(func() C.int32_t { return C.aspen_txn_pin(d.pointer, cDigest, cName, C.int64_t(ttl)) })
}

// Unpin is Blobs.Unpin, as part of the commit.
func (d *draft) Unpin(digest, name string) error {
	cDigest, cName, err := pinNames(digest, name)
	if err != nil {
		return err
	}
	return d.change(func() C.int32_t { return C.aspen_txn_unpin(d.pointer, cDigest, cName) })
}
