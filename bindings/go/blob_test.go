package aspen

import (
	"bytes"
	"io"
	"math/rand"
	"os"
	"path/filepath"
	"testing"
	"testing/iotest"
	"time"
)

func blobData() []byte {
	data := make([]byte, 2*blobChunkBytes+5)
	rand.New(rand.NewSource(1)).Read(data)
	return data
}

func TestBlobIsReadInRangesAndLivesWhilePinned(t *testing.T) {
	everywhere(t, func(t *testing.T, a, b *Node) {
		ctx, data, writer, blobs := background(t), blobData(), a.Blobs(), b.Blobs()
		digest := must(writer.PutReader(ctx, bytes.NewReader(data), BlobOptions{Pin: "a"}))
		wantEqual(t, bytes.Equal(must(blobs.Get(ctx, digest)), data), true)
		reader := must(blobs.Open(ctx, digest))
		defer reader.Close()
		must(reader.Seek(-7, io.SeekEnd))
		wantEqual(t, must(io.ReadAll(reader)), data[len(data)-7:])
		abc := must(writer.Put(ctx, []byte("abc"), BlobOptions{}))
		wantEqual(t, abc, "6437b3ac38465133ffb63b75273a8db548c558465d79db03fd359c6cd5bd9d85")
		wantEqual(t, iotest.TestReader(must(blobs.Open(ctx, abc)), []byte("abc")), nil)
		wantEqual(t, must(blobs.Pin(ctx, abc, "b", time.Minute)).Pins, []string{"b", "default"})
		must(blobs.Unpin(ctx, digest, "a"))
		count, size, err := blobs.GC(ctx, 0)
		wantEqual(t, []any{count, size, err}, []any{uint64(1), uint64(len(data)), nil})
		wantCode(t, errorOf(blobs.Stat(ctx, digest)), ErrNotFound)
		wantEqual(t, errorOf(writer.PutReader(ctx, iotest.ErrReader(io.ErrClosedPipe), BlobOptions{})), io.ErrClosedPipe)
		wantEqual(t, len(must(blobs.List(ctx, ""))), 1)
	})
}

func TestBlobInOutsideStorageNeedsNoSpace(t *testing.T) {
	ctx, data, blobs, folder := background(t), blobData(), embedded(t).Blobs(), t.TempDir()
	wantEqual(t, os.WriteFile(filepath.Join(folder, "file"), data, 0o600), nil)
	wantEqual(t, blobs.Configure(ctx, BlobSettings{CapacityBytes: 1}), nil)
	wantCode(t, errorOf(blobs.Put(ctx, data, BlobOptions{})), ErrQuotaExceeded)
	defer must(blobs.ServeFiles(ctx, "disk", folder)).Close()
	wantEqual(t, bytes.Equal(must(blobs.Get(ctx, must(blobs.Link(ctx, "disk:file", BlobOptions{})))), data), true)
}

func TestErasureCodesReachTheEngine(t *testing.T) {
	ctx, node, folder := background(t), embedded(t), filepath.Join(t.TempDir(), "coded")
	blobs := node.Blobs()
	wantCode(t, errorOf(blobs.Put(ctx, []byte("abc"), BlobOptions{Code: "2+1"})), ErrInvalidArgument)
	digest := must(blobs.Put(ctx, []byte("abc"), BlobOptions{}))
	wantCode(t, errorOf(blobs.Convert(ctx, digest, BlobOptions{Code: "4+2"})), ErrInvalidArgument)
	wantEqual(t, must(blobs.Convert(ctx, digest, BlobOptions{Replicas: 1})).Replicas, 1)
	must(node.Backup(ctx, folder, BackupCode("2+1")))
	must(os.Stat(filepath.Join(folder, "manifest.json.2+1.2")))
}
