//go:build cgo

package aspen

import "context"

// Hosts returns the live hosts and the cordoned nodes. It needs the admin permission.
func (d *Daemons) Hosts(ctx context.Context) ([]HostInfo, error) {
	hosts, err := apiHostList(ctx, d.node)
	return convertAll(hosts, toHostInfo), err
}

// Cordon keeps further daemons off a node, and pauses its drain. It needs the admin permission.
func (d *Daemons) Cordon(ctx context.Context, nodeID string) error {
	if err := refuseInDaemon(ctx); err != nil {
		return err
	}
	return apiHostCordon(ctx, d.node, nodeID)
}

// Uncordon ends a cordon or a drain. It needs the admin permission.
func (d *Daemons) Uncordon(ctx context.Context, nodeID string) error {
	if err := refuseInDaemon(ctx); err != nil {
		return err
	}
	return apiHostUncordon(ctx, d.node, nodeID)
}

// Drain cordons a node and waits until its daemons have migrated; progress may be nil. After an error the node keeps
// draining until Uncordon. It needs the admin permission.
func (d *Daemons) Drain(ctx context.Context, nodeID string, progress func(HostInfo)) error {
	if err := refuseInDaemon(ctx); err != nil {
		return err
	}
	host, err := apiHostDrain(ctx, d.node, nodeID)
	for ; err == nil; host, err = apiHostDrainWait(ctx, d.node, nodeID, host.daemons) {
		if progress != nil {
			progress(toHostInfo(host))
		}
		if host.state == "drained" {
			break
		}
	}
	return err
}
