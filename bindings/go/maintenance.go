//go:build cgo

package aspen

import "context"

// RestoreOptions are the options of a restore into a running cluster.
type RestoreOptions struct {
	NewName string // empty: the name that it has in the backup
}

// StoreRestore makes the named store, with its logs and blobs, from a backup's directory on this machine. It needs a
// member's ticket, and has no timeout by default. Errors: ErrAlreadyExists, ErrNotFound, ErrCorrupt.
func (n *Node) StoreRestore(ctx context.Context, name, backup string, o RestoreOptions) (Restored, error) {
	if err := refuseInDaemon(ctx); err != nil {
		return Restored{}, err
	}
	restored, err := apiStoreRestore(ctx, n, name, backup, o)
	return toRestored(restored), err
}

// EventLogRestore is like StoreRestore, for a log with its cursors, checkpoints and blobs.
func (n *Node) EventLogRestore(ctx context.Context, name, backup string, o RestoreOptions) (Restored, error) {
	if err := refuseInDaemon(ctx); err != nil {
		return Restored{}, err
	}
	restored, err := apiEventLogRestore(ctx, n, name, backup, o)
	return toRestored(restored), err
}

// UpgradeHold keeps the cluster version and the stored formats until UpgradeFinish. It needs the admin permission.
func (n *Node) UpgradeHold(ctx context.Context) error {
	if err := refuseInDaemon(ctx); err != nil {
		return err
	}
	return apiUpgradeHold(ctx, n)
}

// UpgradeFinish raises the cluster version and ends the hold. It needs the admin permission. While a member is down or
// not upgraded, it fails and the hold stays.
func (n *Node) UpgradeFinish(ctx context.Context) error {
	if err := refuseInDaemon(ctx); err != nil {
		return err
	}
	return apiUpgradeFinish(ctx, n)
}

// UpgradeStatus reports whether the upgrade is held. Status has the versions. It needs the admin permission.
func (n *Node) UpgradeStatus(ctx context.Context) (UpgradeState, error) {
	state, err := apiUpgradeStatus(ctx, n)
	return toUpgradeState(state), err
}
