//go:build cgo

package aspen

import (
	"context"
	"time"
)

// Admin has the forced actions, operators' signatures and the audit log. GenerateKey, Inspect and Sign need no network.
// The other methods need the admin permission.
type Admin struct{ node *Node }

// Admin gives access to the network's administration.
func (n *Node) Admin() *Admin { return &Admin{node: n} }

// ForceOptions are the arguments of a forced action. Zero means the default.
type ForceOptions struct {
	Target   string        // evict, restart, cutover, abort, accept and quarantine: the daemon's name
	To       string        // evict: the new host; by default the best one
	Duration time.Duration // freeze: from 1 s to a day; by default 10 minutes
	Required uint32        // operators: how many must sign; 0 removes the requirement
	Keys     []string      // operators: at most 16 public keys
	Lifetime time.Duration // until the request expires: at most 7 days; by default an hour
	DryRun   bool          // only show the effect
}

// A ForcedAction is a request and, from Effect on, the leader's answer.
type ForcedAction struct {
	Request      string // what operators sign
	Network      string
	Action       string
	Target       string
	Arguments    string // the other signed arguments, for people
	Expires      time.Time
	Effect       string
	Daemons      []string // the first 1,000 that it affects
	DaemonsTotal uint64
	Required     uint32 // the signatures that it needs
	Signers      []string
	Applied      bool
}

// An AuditEntry is an administrative action that was carried out.
type AuditEntry struct {
	Revision uint64
	Time     time.Time
	By       string // the node that asked for it
	Ticket   string // the id of that node's ticket; empty for the founder
	Action   string
	Target   string
	Detail   string
	Signers  []string
}

func toForcedAction(a apiForcedAction, err error) (ForcedAction, error) {
	if err != nil {
		return ForcedAction{}, err
	}
	return ForcedAction{
		a.request, a.network, a.action, a.target, a.arguments, time.UnixMilli(int64(a.expiresUnixMs)),
		a.effect, a.daemons, a.daemonsTotal, a.required, a.signers, a.applied,
	}, nil
}

func toAuditEntry(e apiAuditEntry) AuditEntry {
	return AuditEntry{e.revision, time.UnixMilli(int64(e.timeUnixMs)), e.by, e.ticket, e.action, e.target, e.detail, e.signers}
}

// Force forces "evict", "restart", "cutover", "abort", "accept", "quarantine", "freeze", "thaw" or "operators". If
// signatures are required, make a dry run, have its Request signed, and pass that to Submit.
func (a *Admin) Force(ctx context.Context, action string, o ForceOptions) (ForcedAction, error) {
	if err := refuseInDaemon(ctx); err != nil {
		return ForcedAction{}, err
	}
	return toForcedAction(apiForce(ctx, a.node, action, o.Target, o.To, o.Duration, o.Required, o.Keys, o.Lifetime, o.DryRun))
}

// Submit carries out a signed request. It fails with ErrAlreadyExists if that has been carried out before.
func (a *Admin) Submit(ctx context.Context, request string, signatures ...string) (ForcedAction, error) {
	if err := refuseInDaemon(ctx); err != nil {
		return ForcedAction{}, err
	}
	return toForcedAction(apiForceSubmit(ctx, a.node, request, signatures, false))
}

// Check is a dry run of Submit.
func (a *Admin) Check(ctx context.Context, request string, signatures ...string) (ForcedAction, error) {
	return toForcedAction(apiForceSubmit(ctx, a.node, request, signatures, true))
}

// Inspect decodes a request, to see what a signature would allow.
func (a *Admin) Inspect(ctx context.Context, request string) (ForcedAction, error) {
	return toForcedAction(apiForceInspect(ctx, a.node, request))
}

// Sign returns an operator's signature of the request.
func (a *Admin) Sign(ctx context.Context, request, secret string) (string, error) {
	signed, err := apiForceSign(ctx, a.node, request, secret)
	return signed.signature, err
}

// GenerateKey returns a new public and secret key, which are stored nowhere.
func (a *Admin) GenerateKey(ctx context.Context) (key, secret string, err error) {
	pair, err := apiOperatorKeygen(ctx, a.node)
	return pair.key, pair.secret, err
}

// Operators returns the operators' public keys, and how many of them must sign each forced action.
func (a *Admin) Operators(ctx context.Context) (required uint32, keys []string, err error) {
	operators, err := apiOperatorList(ctx, a.node)
	return operators.required, operators.keys, err
}

// Audit returns the administrative actions, oldest first: the latest 1,000 of each kind.
func (a *Admin) Audit(ctx context.Context) ([]AuditEntry, error) {
	entries, err := apiAuditList(ctx, a.node)
	return convertAll(entries, toAuditEntry), err
}

// ObjectInfo describes a queue, a collection, a job kind, a service of the registry, or a lock or another coordination
// object.
type ObjectInfo struct {
	Kind        string // such as lock, queue, map, service or job-kind
	Name        string
	StoredBytes uint64
	Claims      uint64 // its holders, waiters, workers or endpoints
}

// Objects returns everybody's objects whose names start with prefix: first job kinds, then the others, each by name.
func (a *Admin) Objects(ctx context.Context, prefix string) ([]ObjectInfo, error) {
	return jobPages(func(last apiObjectInfo) ([]apiObjectInfo, error) {
		return apiObjectList(ctx, a.node, prefix, last.kind, last.name)
	}, func(o apiObjectInfo) ObjectInfo { return ObjectInfo{o.kind, o.name, o.storedBytes, o.claims} })
}

// RemoveObject deletes an object with all that it stores, and ends its claims.
func (a *Admin) RemoveObject(ctx context.Context, kind, name string) error {
	if err := refuseInDaemon(ctx); err != nil {
		return err
	}
	return apiObjectRemove(ctx, a.node, kind, name)
}

// Protect makes the keys with prefix read-only, except for writes that are fenced by lock. An empty lock ends that.
func (a *Admin) Protect(ctx context.Context, prefix, lock string) error {
	if err := refuseInDaemon(ctx); err != nil {
		return err
	}
	return apiKvProtect(ctx, a.node, prefix, lock)
}
