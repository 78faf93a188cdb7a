//go:build cgo

package aspen

import (
	"context"
	"io"
	"math"
	"time"
)

const (
	blobChunkBytes = 1 << 20
	blobPutBytes   = 8 * blobChunkBytes // more is sent through a writer
	blobReadBytes  = 64 * blobChunkBytes
)

// BlobInfo describes a stored blob.
type BlobInfo struct {
	Digest   string // BLAKE3 in hex, as b3sum prints it
	Size     int64
	Replicas int      // the copies wanted; 0 if it is only in outside storage
	Holders  []string // the members that have a full copy
	Pins     []string
	Location string // STORE:PATH of a linked blob

	Code         string   // its erasure code, such as "4+2"; empty for full copies
	ShardHolders []string // the members that have a shard
}

func toBlobInfo(b apiBlobInfo) BlobInfo {
	return BlobInfo{b.digest, int64(b.size), int(b.replicas), b.holders, b.pins, b.location, b.code, b.shardHolders}
}

// BlobOptions are those of a put.
type BlobOptions struct {
	Replicas int           // 1 to 7; 0 means three, or all members of a smaller cluster
	Pin      string        // the name of the pin that keeps the blob; "" means "default"
	TTL      time.Duration // of the pin; 0 means until it is removed
	Channel  string        // on which the digest is published once the blob is durable
	Code     string        // an erasure code such as "4+2", instead of Replicas
}

func (o BlobOptions) replicas() uint32 {
	if o.Replicas < 0 || o.Replicas > math.MaxInt32 {
		return math.MaxUint32 // the engine names the limit
	}
	return uint32(o.Replicas)
}

// BlobSettings are those of one node, until it closes. 0 leaves a setting unchanged.
type BlobSettings struct {
	CapacityBytes uint64        // of this member's copies; at first, the free space of its disk
	CacheBytes    uint64        // of chunks in memory; at first, 32 MiB
	RepairAfter   time.Duration // until a failed member's copies are replaced; at first, 30 s
}

// Blobs are large immutable objects, addressed by their BLAKE3 digest in hex. A blob is kept while it has a pin.
// Without a deadline, a transfer runs as long as it makes progress.
type Blobs struct{ node *Node }

// Blobs gives access to the blobs of the node's network.
func (n *Node) Blobs() *Blobs { return &Blobs{node: n} }

// Put stores data and returns its digest once it is durable. Errors: ErrQuotaExceeded (no space), ErrUnavailable.
func (b *Blobs) Put(ctx context.Context, data []byte, options BlobOptions) (string, error) {
	if len(data) <= blobPutBytes {
		info, err := apiBlobPut(ctx, b.node, data, options.replicas(), options.Pin, options.TTL, options.Channel,
			options.Code)
		return info.digest, err
	}
	return b.putWith(ctx, options, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

// PutReader is like Put, for all that source returns. If reading fails, nothing is stored.
func (b *Blobs) PutReader(ctx context.Context, source io.Reader, options BlobOptions) (string, error) {
	return b.putWith(ctx, options, func(w io.Writer) error {
		_, err := io.CopyBuffer(w, struct{ io.Reader }{source}, make([]byte, blobChunkBytes))
		return err
	})
}

func (b *Blobs) putWith(ctx context.Context, options BlobOptions, write func(io.Writer) error) (string, error) {
	writer, err := b.Create(ctx, options)
	if err != nil {
		return "", err
	}
	defer writer.Close()
	if err := write(writer); err != nil {
		return "", err
	}
	return writer.Finish()
}

// A BlobWriter is a blob that is being written.
type BlobWriter struct {
	ctx    context.Context
	handle *apiBlobWriter
}

// Create starts a blob. The context applies to all calls of the writer.
func (b *Blobs) Create(ctx context.Context, options BlobOptions) (*BlobWriter, error) {
	handle, err := apiBlobCreate(ctx, b.node, options.replicas(), options.Pin, options.TTL, options.Channel, options.Code)
	if err != nil {
		return nil, err
	}
	return &BlobWriter{ctx, handle}, nil
}

// Write appends data, and waits while the holders are behind. An error ends the blob.
func (w *BlobWriter) Write(data []byte) (written int, err error) {
	for written < len(data) {
		part := data[written:]
		if len(part) > blobChunkBytes {
			part = part[:blobChunkBytes]
		}
		if err := apiBlobWriterWrite(w.ctx, w.handle, part); err != nil {
			return written, err
		}
		written += len(part)
	}
	return written, nil
}

// Finish returns the digest once the blob is durable, and closes the writer.
func (w *BlobWriter) Finish() (string, error) {
	defer w.Close()
	info, err := apiBlobWriterFinish(w.ctx, w.handle)
	return info.digest, err
}

// Close abandons the blob, unless it is finished. It can be repeated.
func (w *BlobWriter) Close() { w.handle.close() }

// Get returns a blob's verified bytes. Errors: ErrNotFound, ErrCorrupt (no copy is intact), ErrUnavailable.
func (b *Blobs) Get(ctx context.Context, digest string) ([]byte, error) {
	reader, err := b.Open(ctx, digest)
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	data := make([]byte, reader.Size())
	if _, err := io.ReadFull(reader, data); err != nil {
		return nil, err
	}
	return data, nil
}

// A BlobReader is an open blob: an io.ReadSeekCloser and an io.ReaderAt. Every byte that it returns is verified.
type BlobReader struct {
	*io.SectionReader
	handle *apiBlobReader
}

// Open opens a blob. The context applies to all calls of the reader. Errors: ErrNotFound.
func (b *Blobs) Open(ctx context.Context, digest string) (*BlobReader, error) {
	handle, err := apiBlobOpen(ctx, b.node, digest)
	if err != nil {
		return nil, err
	}
	info, err := apiBlobReaderInfo(ctx, handle)
	if err != nil {
		handle.close()
		return nil, err
	}
	return &BlobReader{io.NewSectionReader(blobRanges{ctx, handle}, 0, int64(info.size)), handle}, nil
}

// Close closes the reader. It can be repeated, and returns nil.
func (r *BlobReader) Close() error {
	r.handle.close()
	return nil
}

type blobRanges struct {
	ctx    context.Context
	handle *apiBlobReader
}

// ReadAt implements io.ReaderAt.
func (r blobRanges) ReadAt(into []byte, offset int64) (done int, err error) {
	for done < len(into) {
		length := len(into) - done
		if length > blobReadBytes {
			length = blobReadBytes
		}
		part, err := apiBlobReaderRead(r.ctx, r.handle, uint64(offset)+uint64(done), uint64(length))
		if err != nil {
			return done, err
		}
		if len(part) == 0 {
			return done, io.EOF
		}
		done += copy(into[done:], part)
	}
	return done, nil
}

// Stat describes a blob. Errors: ErrNotFound.
func (b *Blobs) Stat(ctx context.Context, digest string) (BlobInfo, error) {
	info, err := apiBlobStat(ctx, b.node, digest)
	return toBlobInfo(info), err
}

// List returns a page of the blobs that this node may read, by digest. Pass "" for the first page, then the last
// digest received; an empty page is the end.
func (b *Blobs) List(ctx context.Context, after string) ([]BlobInfo, error) {
	page, err := apiBlobList(ctx, b.node, after)
	return convertAll(page, toBlobInfo), err
}

// Pin keeps a blob for ttl, or with 0 for ever. An existing pin of that name is only ever extended. The name ""
// means "default".
func (b *Blobs) Pin(ctx context.Context, digest, name string, ttl time.Duration) (BlobInfo, error) {
	info, err := apiBlobPin(ctx, b.node, digest, name, ttl)
	return toBlobInfo(info), err
}

// Unpin removes a pin, if the blob has it. Members delete a blob that has had no pin for a day.
func (b *Blobs) Unpin(ctx context.Context, digest, name string) (BlobInfo, error) {
	info, err := apiBlobUnpin(ctx, b.node, digest, name)
	return toBlobInfo(info), err
}

// Convert changes a blob to options.Code, or without one to options.Replicas full copies. It stays readable.
func (b *Blobs) Convert(ctx context.Context, digest string, options BlobOptions) (BlobInfo, error) {
	if options != (BlobOptions{Replicas: options.Replicas, Code: options.Code}) {
		return BlobInfo{}, localError(ErrInvalidArgument, "a conversion takes only Code or Replicas")
	}
	info, err := apiBlobConvert(ctx, b.node, digest, options.Code, options.replicas(), "")
	return toBlobInfo(info), err
}

// MoveOutside replaces a blob's copies by an object in the outside storage store. Convert brings it back.
func (b *Blobs) MoveOutside(ctx context.Context, digest, store string) (BlobInfo, error) {
	if store == "" {
		return BlobInfo{}, localError(ErrInvalidArgument, "the store's name is empty")
	}
	info, err := apiBlobConvert(ctx, b.node, digest, "", 0, store)
	return toBlobInfo(info), err
}

// GC deletes the blobs that have had no pin for grace, and returns their number and size.
func (b *Blobs) GC(ctx context.Context, grace time.Duration) (blobs, bytes uint64, err error) {
	freed, err := apiBlobCollect(ctx, b.node, grace)
	return freed.blobs, freed.bytes, err
}

// Link adds a blob whose bytes stay in outside storage, at "STORE:PATH", and returns its digest.
func (b *Blobs) Link(ctx context.Context, location string, options BlobOptions) (string, error) {
	info, err := apiBlobLink(ctx, b.node, location, options.replicas(), options.Pin, options.TTL, options.Channel,
		options.Code)
	return info.digest, err
}

// BlobFiles provides a directory as outside storage until it or its node is closed.
type BlobFiles struct{ handle *apiBlobFiles }

// Close ends the service. It can be repeated.
func (f *BlobFiles) Close() {
	f.handle.close()
	f.handle.node.releaseHandle(f.handle)
}

// ServeFiles provides the outside storage store from the files under directory.
func (b *Blobs) ServeFiles(ctx context.Context, store, directory string) (*BlobFiles, error) {
	handle, err := apiBlobServeFiles(ctx, b.node, store, directory)
	if err != nil {
		return nil, err
	}
	b.node.retainHandle(handle)
	return &BlobFiles{handle}, nil
}

// Configure changes this node's settings.
func (b *Blobs) Configure(ctx context.Context, settings BlobSettings) error {
	return apiBlobConfigure(ctx, b.node, settings.CapacityBytes, settings.CacheBytes, settings.RepairAfter)
}
