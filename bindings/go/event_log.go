//go:build cgo

package aspen

import (
	"context"
	"math"
	"time"
)

// An EventLog is a named, append-only log of records, with offsets from 0. It holds no resources and needs no closing.
type EventLog struct {
	node *Node
	name string
}

// EventLog returns a handle to a log, which its first append creates.
func (n *Node) EventLog(name string) *EventLog { return &EventLog{n, name} }

// Name is the log's name.
func (l *EventLog) Name() string { return l.name }

// An EventRecord is a record of an EventLog.
type EventRecord struct {
	Offset uint64
	Data   []byte
	Time   time.Time // of the append; it never decreases
	LogID  uint64    // of the log that it is from
}

// An AppendOption makes an append conditional or idempotent.
type AppendOption func(*appendOptions)

type appendOptions struct {
	conditional               bool
	expected, sequence, logID uint64
	producer, changedResend   string
}

// ExpectOffset makes an append fail with ErrFenced unless its first record would get this offset.
func ExpectOffset(offset uint64) AppendOption {
	return func(o *appendOptions) { o.conditional, o.expected = true, offset }
}

// ExpectLog makes an append fail with ErrNotFound unless the log has this id.
func ExpectLog(logID uint64) AppendOption {
	return func(o *appendOptions) { o.logID = logID }
}

// AsProducer numbers the records from sequence, which is at least 1. Those at or below the producer's highest stored
// number are skipped, so a retry after a restart is stored once.
func AsProducer(producer string, sequence uint64) AppendOption {
	return func(o *appendOptions) { o.producer, o.sequence = producer, sequence }
}

// ChangedResend says what happens if a skipped record differs from its original. With "skip" that is reported, and with
// "refuse" the append fails with ErrAlreadyExists.
func ChangedResend(rule string) AppendOption {
	return func(o *appendOptions) { o.changedResend = rule }
}

// UnknownOffset is the offset of a producer's old duplicate, which the log has not kept.
const UnknownOffset = ^uint64(0)

// Appended is the result of AppendMany.
type Appended struct {
	Offset     uint64 // of the first record, or UnknownOffset
	Records    uint64 // stored by this call
	Duplicates uint64 // skipped, because the producer had stored them
	End        uint64 // a reader that reaches this offset has seen all of them
}

// Append appends a record of up to 4 MiB and returns its offset once it is durable. For a duplicate it returns the
// original's offset, or UnknownOffset.
func (l *EventLog) Append(ctx context.Context, data []byte, options ...AppendOption) (uint64, error) {
	appended, err := l.AppendMany(ctx, [][]byte{data}, options...)
	return appended.Offset, err
}

// AppendMany appends up to 16,384 records of 4 MiB in total, all or none.
func (l *EventLog) AppendMany(ctx context.Context, records [][]byte, options ...AppendOption) (Appended, error) {
	var o appendOptions
	for _, option := range options {
		option(&o)
	}
	a, err := apiEventLogAppend(ctx, l.node, l.name, records, o.conditional, o.expected, o.producer, o.sequence, o.logID,
		o.changedResend)
	return Appended{a.offset, a.records, a.duplicates, a.end}, err
}

// A LogStart says where a read starts.
type LogStart struct {
	from   int32
	offset uint64
	time   time.Duration
	cursor string
	logID  uint64
}

// In makes the read fail with ErrNotFound unless the log has this id.
func (s LogStart) In(logID uint64) LogStart {
	s.logID = logID
	return s
}

// FromOffset starts at an offset. If retention has removed it, the read fails with ErrCompacted.
func FromOffset(offset uint64) LogStart { return LogStart{from: apiLogFromOffset, offset: offset} }

// FromOldest starts at the oldest record that is kept.
func FromOldest() LogStart { return LogStart{from: apiLogFromFirst} }

// FromEnd starts at the next record to be appended.
func FromEnd() LogStart { return LogStart{from: apiLogFromEnd} }

// FromTime starts at the first record appended at or after t.
func FromTime(t time.Time) LogStart { return LogStart{from: apiLogFromTime, time: sinceUnixEpoch(t)} }

// FromCursor starts at a saved cursor, or at the oldest record if there is none.
func FromCursor(cursor string) LogStart { return LogStart{from: apiLogFromCursor, cursor: cursor} }

func sinceUnixEpoch(t time.Time) time.Duration {
	if elapsed := t.Sub(time.Unix(0, 0)); elapsed > 0 {
		return elapsed
	}
	return 0
}

// Read streams the records up to the log's current end. The context applies only to opening the stream.
func (l *EventLog) Read(ctx context.Context, start LogStart) (*Stream[EventRecord], error) {
	return l.open(ctx, start, false)
}

// Follow is like Read, but waits for new records.
func (l *EventLog) Follow(ctx context.Context, start LogStart) (*Stream[EventRecord], error) {
	return l.open(ctx, start, true)
}

func (l *EventLog) open(ctx context.Context, s LogStart, follow bool) (*Stream[EventRecord], error) {
	reader, err := apiEventLogRead(ctx, l.node, l.name, s.from, s.offset, s.time, s.cursor, follow, 0, s.logID)
	if err != nil {
		return nil, err
	}
	stream := newStream(func(ctx context.Context) ([]EventRecord, error) {
		records, err := apiLogReaderNext(ctx, reader)
		return convertAll(records, func(r apiLogRecord) EventRecord {
			return EventRecord{r.offset, r.data, time.Unix(0, int64(r.time)), r.logId}
		}), err
	}, reader.close)
	stream.isCall = !follow // a closed node must not look like the end of the log
	return stream, nil
}

// Durability says when an append is acknowledged.
type Durability int32

// The kinds of durability.
const (
	DurabilitySynced   Durability = apiLogDurabilitySynced   // after a majority of the replicas has synced it
	DurabilityInterval Durability = apiLogDurabilityInterval // written by a majority; synced within SyncInterval
	DurabilityMemory   Durability = apiLogDurabilityMemory   // in a majority's memory; never written
)

// NoRetentionLimit, as AgeMax, RecordsMax or BytesMax, removes that limit.
const NoRetentionLimit = math.MaxInt64

// EventLogSettings are stored with a log. Configure leaves a zero field unchanged. In an EventLogInfo, a retention
// limit of 0 is no limit.
type EventLogSettings struct {
	Replicas     uint32        // initially 3
	Durability   Durability    // initially DurabilitySynced; it cannot be changed
	SyncInterval time.Duration // initially 1 s
	AgeMax       time.Duration
	RecordsMax   uint64
	BytesMax     uint64
}

// EventLogInfo holds a log's id, extent, settings and replicas.
type EventLogInfo struct {
	EventLogSettings
	Name   string
	First  uint64 // the oldest offset that is kept
	End    uint64 // the offset of the next record
	Bytes  uint64
	Leader string   // empty if the log is unreachable; then First, End and Bytes are 0
	Nodes  []string // that hold a replica
	ID     uint64   // a later log of the same name has another
}

func toEventLogInfo(i apiLogInfo) EventLogInfo {
	settings := EventLogSettings{i.replicas, Durability(i.durability), i.syncInterval, i.ageMax, i.recordsMax, i.bytesMax}
	return EventLogInfo{settings, i.name, i.first, i.end, i.bytes, i.leader, i.nodes, i.id}
}

// Configure creates the log, or changes the given settings.
func (l *EventLog) Configure(ctx context.Context, s EventLogSettings) (EventLogInfo, error) {
	info, err := apiEventLogConfigure(ctx, l.node, l.name, s.Replicas, int32(s.Durability), s.SyncInterval, s.AgeMax,
		s.RecordsMax, s.BytesMax, 0)
	return toEventLogInfo(info), err
}

// Info reports the log's extent, settings and replicas. Error: ErrNotFound.
func (l *EventLog) Info(ctx context.Context) (EventLogInfo, error) {
	info, err := apiEventLogGet(ctx, l.node, l.name)
	return toEventLogInfo(info), err
}

// Trim removes the records below the offset before. Error: ErrNotFound.
func (l *EventLog) Trim(ctx context.Context, before uint64) (EventLogInfo, error) {
	return l.TrimIn(ctx, 0, before)
}

// TrimIn is like Trim, but fails with ErrNotFound unless the log has this id.
func (l *EventLog) TrimIn(ctx context.Context, logID, before uint64) (EventLogInfo, error) {
	info, err := apiEventLogTrim(ctx, l.node, l.name, before, logID)
	return toEventLogInfo(info), err
}

// A LogRecovery says what survived of a log.
type LogRecovery struct {
	Source    string    // the member whose replica was used
	End       uint64    // the offset after the last record that survived
	Time      time.Time // of that record; zero if there is none
	Survivors uint32    // of the log's voters
	Voters    uint32
	Warning   string // what may be missing, for people
}

// Recover restarts a log that has lost its majority for good, from its newest surviving replica. Records that only the
// lost replicas had are missing, and their offsets are used again. It needs the admin permission. Errors: ErrNotFound,
// ErrInvalidArgument (the majority is not lost), ErrCorrupt (no replica is left).
func (l *EventLog) Recover(ctx context.Context) (LogRecovery, error) {
	if err := refuseInDaemon(ctx); err != nil {
		return LogRecovery{}, err
	}
	r, err := apiEventLogRecover(ctx, l.node, l.name)
	recovery := LogRecovery{Source: r.source, End: r.end, Survivors: r.survivors, Voters: r.voters, Warning: r.warning}
	if r.time != 0 {
		recovery.Time = time.Unix(0, int64(r.time))
	}
	return recovery, err
}

// Delete deletes the log with its records, cursors, producers and checkpoints. Error: ErrNotFound.
func (l *EventLog) Delete(ctx context.Context) error { return apiEventLogDelete(ctx, l.node, l.name) }

// LastSequence returns the highest sequence number that the producer has stored, or 0.
func (l *EventLog) LastSequence(ctx context.Context, producer string) (uint64, error) {
	known, err := apiEventLogProducer(ctx, l.node, l.name, producer)
	return known.sequence, err
}

// SaveCursor saves the offset of the next record that a consumer will read. It fails with ErrNotFound if the log was
// deleted since this node last began to read at the cursor.
func (l *EventLog) SaveCursor(ctx context.Context, cursor string, offset uint64) error {
	return l.SaveCursorIn(ctx, 0, cursor, offset)
}

// SaveCursorIn is like SaveCursor, but fails with ErrNotFound unless the log has this id.
func (l *EventLog) SaveCursorIn(ctx context.Context, logID uint64, cursor string, offset uint64) error {
	return apiEventLogCursorSave(ctx, l.node, l.name, cursor, offset, logID)
}

// Cursors returns the saved offsets, by name.
func (l *EventLog) Cursors(ctx context.Context) (map[string]uint64, error) {
	cursors, err := apiEventLogCursors(ctx, l.node, l.name)
	offsets := make(map[string]uint64, len(cursors))
	for _, cursor := range cursors {
		offsets[cursor.name] = cursor.offset
	}
	return offsets, err
}

// DeleteCursor deletes a cursor, if it exists.
func (l *EventLog) DeleteCursor(ctx context.Context, cursor string) error {
	return apiEventLogCursorDelete(ctx, l.node, l.name, cursor)
}

// DeleteCheckpoint deletes a fold's checkpoint, if it exists.
func (l *EventLog) DeleteCheckpoint(ctx context.Context, checkpoint string) error {
	return apiFoldCheckpointDelete(ctx, l.node, l.name, checkpoint)
}

// EventLogs returns the logs that the node may read, by name.
func (n *Node) EventLogs(ctx context.Context) (all []EventLogInfo, err error) {
	page, err := apiEventLogList(ctx, n, "")
	for len(page) > 0 {
		all = append(all, convertAll(page, toEventLogInfo)...)
		page, err = apiEventLogList(ctx, n, page[len(page)-1].name)
	}
	return all, err
}
