//go:build cgo

package aspen

import (
	"bufio"
	"bytes"
	"context"
	"io"
)

const statePartBytes = 1 << 20

// A StateStreamer is a Daemon with a large state. Its host calls these methods instead of Snapshot and Restore.
type StateStreamer interface {
	SnapshotTo(w io.Writer) error
	RestoreFrom(r io.Reader) error
}

// stateStream writes one snapshot to the engine, or reads one from it.
type stateStream struct {
	instance *daemonInstance
	work     uint64
	unread   []byte
}

func (s *stateStream) Write(data []byte) (written int, err error) {
	for written < len(data) {
		part := data[written:]
		if len(part) > statePartBytes {
			part = part[:statePartBytes]
		}
		if err = apiDaemonHostWrite(s.instance.ctx, s.instance.host.handle, s.work, part); err != nil {
			break
		}
		written += len(part)
	}
	return written, err
}

func (s *stateStream) Read(into []byte) (n int, err error) {
	if len(s.unread) == 0 {
		if s.unread, err = apiDaemonHostRead(s.instance.ctx, s.instance.host.handle, s.work); err != nil {
			return 0, err
		}
		if len(s.unread) == 0 {
			return 0, io.EOF
		}
	}
	n = copy(into, s.unread)
	s.unread = s.unread[n:]
	return n, nil
}

func (i *daemonInstance) snapshot(work apiDaemonWork) ([]byte, error) {
	streamer, ok := i.daemon.(StateStreamer)
	if !ok {
		return i.daemon.Snapshot()
	}
	buffered := bufio.NewWriterSize(&stateStream{instance: i, work: work.id}, statePartBytes)
	if err := streamer.SnapshotTo(buffered); err != nil {
		return nil, err
	}
	return nil, buffered.Flush()
}

func (i *daemonInstance) restore(work apiDaemonWork) error {
	if versioned, ok := i.daemon.(VersionedDaemon); ok {
		versioned.SetRestoredVersion(work.version)
	}
	stream := &stateStream{instance: i, work: work.id, unread: work.data}
	if streamer, ok := i.daemon.(StateStreamer); ok {
		return streamer.RestoreFrom(stream)
	}
	state := make([]byte, work.size)
	if _, err := io.ReadFull(stream, state); err != nil {
		return err
	}
	return i.daemon.Restore(state)
}

// Snapshot takes a checkpoint and returns the state, for FromSnapshot. Error: ErrRemote.
func (h *DaemonHandle) Snapshot(ctx context.Context) ([]byte, error) {
	var state bytes.Buffer
	if err := h.SnapshotTo(ctx, &state); err != nil {
		return nil, err
	}
	return state.Bytes(), nil
}

// SnapshotToBlob is like Snapshot, but stores the state as a blob and returns its digest.
func (h *DaemonHandle) SnapshotToBlob(ctx context.Context, options BlobOptions) (string, error) {
	if options.Channel != "" {
		return "", localError(ErrInvalidArgument, "a snapshot is not published; leave Channel empty")
	}
	blob, err := apiDaemonSnapshotToBlob(ctx, h.node, h.name, options.replicas(), options.Pin, options.TTL, options.Code,
		h.life)
	return blob.digest, err
}

// SnapshotTo is like Snapshot, but streams the state to w.
func (h *DaemonHandle) SnapshotTo(ctx context.Context, w io.Writer) error {
	saved, err := apiDaemonSnapshot(ctx, h.node, h.name, h.life)
	var part []byte
	for offset := uint64(0); err == nil && offset < saved.size; offset += uint64(len(part)) {
		if part, err = apiDaemonSnapshotRead(ctx, h.node, saved.id, offset); err == nil {
			_, err = w.Write(part)
		}
	}
	return err
}
