//go:build cgo

package aspen

import "context"

// WithSigning returns Daemons whose registrations are signed: their daemons get identities and sign their outputs.
func (d *Daemons) WithSigning() *Daemons {
	with := *d
	with.signed = true
	return &with
}

// Identity is that of a signed daemon, for its whole life. It is empty for other daemons.
func (h *DaemonHandle) Identity(ctx context.Context) (string, error) {
	info, err := apiDaemonGet(ctx, h.node, h.name, h.life)
	return info.identity, err
}

// Certificate names a signed daemon's hosts so far, its parent and its latest outputs. Keep it with the outputs.
func (h *DaemonHandle) Certificate(ctx context.Context) ([]byte, error) {
	return apiDaemonCertificate(ctx, h.node, h.name, h.life)
}

// A SignedHistory is what VerifyHistory checks.
type SignedHistory struct {
	Outputs      []DaemonOutput // in order of arrival
	Certificates [][]byte       // at least one for each daemon
	Partial      bool           // it may begin late, end early and leave out targets
}

// A SignedLink says where an output of a verified history came from.
type SignedLink struct {
	CausalLink
	Identity   string // the daemon's
	Store      string // the daemon's; empty for the default store
	Host       string // the node that signed the output
	Epoch      uint64 // in which that node was the host
	ForkedFrom string // the identity of the daemon whose state it began with, or empty
	ForkedAt   uint64 // that daemon's last event in that state
}

// VerifyHistory checks signed daemons' outputs against the ids of the networks in which they ran. It uses no network,
// so an embedded node will do. ErrCorrupt names the output that is changed, missing, out of order or forged.
func (d *Daemons) VerifyHistory(ctx context.Context, history SignedHistory, networks ...string) ([]SignedLink, error) {
	causes := convertAll(history.Outputs, func(o DaemonOutput) []byte { return o.Cause })
	data := convertAll(history.Outputs, func(o DaemonOutput) []byte { return o.Data })
	links, err := apiDaemonVerifyHistory(ctx, d.node, networks, history.Certificates, causes, data, history.Partial)
	return convertAll(links, func(l apiSignedLink) SignedLink {
		return SignedLink{
			CausalLink: CausalLink{
				Daemon: l.daemon, Position: l.position, Index: l.index,
				Target: l.target, Hash: l.hash, Previous: l.previous, Parent: l.parent,
			},
			Identity: l.identity, Store: l.store, Host: l.host, Epoch: l.epoch,
			ForkedFrom: l.forkedFrom, ForkedAt: l.forkedAt,
		}
	}), err
}
