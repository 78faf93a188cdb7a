//go:build cgo

package aspen

import (
	"context"
	"time"
)

// DaemonStatistics is what a daemon's host reports. Running totals start again with each epoch.
type DaemonStatistics struct {
	Position           uint64 // the last event processed
	Mailbox            uint64 // unprocessed events
	MailboxBytes       uint64
	Processed          uint64
	Failed             uint64        // events on which the program raised
	Refused            uint64        // how often a sender had to wait or was rejected
	Busy               time.Duration // time spent processing
	Outputs            uint64        // delivered outputs
	OutputsPending     uint64
	OutputsDropped     uint64 // outputs with no such receiver, or without permission
	Timers             uint64
	LogBytes           uint64 // the log since the checkpoint
	CheckpointPosition uint64
	StateBytes         uint64 // the size of the last snapshot
	Quarantined        uint64 // events set aside since the spawn
	SnapshotError      string // empty unless the last snapshot failed
}

// Statistics asks the daemon's host. It works while the daemon is busy.
func (h *DaemonHandle) Statistics(ctx context.Context) (DaemonStatistics, error) {
	s, err := apiDaemonStatistics(ctx, h.node, h.name, h.life)
	return DaemonStatistics{
		Position: s.position, Mailbox: s.mailbox, MailboxBytes: s.mailboxBytes,
		Processed: s.processed, Failed: s.failed, Refused: s.refused,
		Busy: s.busy, Outputs: s.outputs, OutputsPending: s.outputsPending,
		OutputsDropped: s.outputsDropped, Timers: s.timers, LogBytes: s.logBytes,
		CheckpointPosition: s.checkpointPosition, StateBytes: s.stateBytes, Quarantined: s.quarantined,
		SnapshotError: s.snapshotError,
	}, err
}

// A CausalLink says where a verified output came from.
type CausalLink struct {
	Daemon   string // the daemon that made the output
	Position uint64 // the event that it was processing
	Index    uint64 // counts that event's outputs, from 0
	Target   string // a channel or a daemon
	Hash     string
	Previous string // the hash of its previous output to that target, or empty
	Parent   string // the hash of the output that caused this one, or empty
}

// A DaemonOutput holds the fields of a Message or a DaemonEvent that Verify checks.
type DaemonOutput struct{ Cause, Data []byte }

// Verify checks daemons' outputs, in order of arrival. Error: ErrCorrupt if one is changed, missing or repeated.
func (d *Daemons) Verify(ctx context.Context, outputs ...DaemonOutput) ([]CausalLink, error) {
	causes := convertAll(outputs, func(o DaemonOutput) []byte { return o.Cause })
	data := convertAll(outputs, func(o DaemonOutput) []byte { return o.Data })
	links, err := apiDaemonVerify(ctx, d.node, causes, data)
	return convertAll(links, func(l apiCausalLink) CausalLink {
		return CausalLink{
			Daemon: l.daemon, Position: l.position, Index: l.index,
			Target: l.target, Hash: l.hash, Previous: l.previous,
			Parent: l.parent,
		}
	}), err
}

// A QuarantinedEvent is an event that failed, or an output that was refused.
type QuarantinedEvent struct {
	ID       uint64
	Position uint64
	Kind     DaemonEventKind
	Source   string
	Channel  string
	Data     []byte
	Time     time.Time
	Attempts int
	Reason   string
	Target   string // the daemon or channel of an output; empty for an event
}

// Quarantined returns the daemon's quarantined events, oldest first.
func (h *DaemonHandle) Quarantined(ctx context.Context) ([]QuarantinedEvent, error) {
	var all []QuarantinedEvent
	for after := uint64(0); ; after = all[len(all)-1].ID {
		page, err := apiDaemonQuarantined(ctx, h.node, h.name, after, h.life)
		if err != nil || len(page) == 0 {
			return all, err
		}
		for _, e := range page {
			all = append(all, QuarantinedEvent{
				ID: e.id, Position: e.position, Kind: daemonEventKinds[e.event], Source: e.source, Channel: e.channel,
				Data: e.data, Time: time.Unix(0, int64(e.time)), Attempts: int(e.attempts), Reason: e.reason,
				Target: e.target,
			})
		}
	}
}

// Retry delivers a quarantined event or output again. An event that fails again returns with a new ID.
func (h *DaemonHandle) Retry(ctx context.Context, id uint64) error {
	return apiDaemonRetry(ctx, h.node, h.name, id, h.life)
}

// Discard deletes a quarantined event.
func (h *DaemonHandle) Discard(ctx context.Context, id uint64) error {
	return apiDaemonDiscard(ctx, h.node, h.name, id, h.life)
}
