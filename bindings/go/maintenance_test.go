package aspen

import (
	"path/filepath"
	"testing"
	"time"
)

func TestAStoreIsRestoredUnlessTheBackupOmitsIt(t *testing.T) {
	dir, nodes, _ := network(t, 1)
	ctx, node, backup := background(t), nodes[0], filepath.Join(dir, "backup")
	put(t, must(node.CreateStore(ctx, "orders", StoreOptions{})).KV(), "k", "v")
	must(node.CreateStore(ctx, "scratch", StoreOptions{}))
	_, err := node.Backup(ctx, backup, BackupOmitStores("orders\x00"))
	wantCode(t, err, ErrInvalidArgument)
	must(node.Backup(ctx, backup, BackupOmitStores("scratch")))

	_, err = node.StoreRestore(ctx, "orders", backup, RestoreOptions{})
	wantCode(t, err, ErrAlreadyExists)
	_, err = node.StoreRestore(ctx, "scratch", backup, RestoreOptions{NewName: "other"})
	wantCode(t, err, ErrNotFound)
	restored := must(node.StoreRestore(ctx, "orders", backup, RestoreOptions{NewName: "copy"}))
	if time.Since(restored.Time).Abs() > 10*time.Minute || len(restored.Omitted) != 0 {
		t.Errorf("got %+v", restored)
	}
	wantValue(t, node.Store("copy").KV(), "k", "v")
}

func TestALogIsRestored(t *testing.T) {
	dir, nodes, _ := network(t, 1)
	ctx, node, backup := background(t), nodes[0], filepath.Join(dir, "backup")
	must(node.EventLog("payments").Append(ctx, []byte("first")))
	must(node.Backup(ctx, backup))
	second := must(node.EventLog("payments").Append(ctx, []byte("second")))
	wantEqual(t, must(node.EventLogRestore(ctx, "payments", backup, RestoreOptions{NewName: "copy"})).Logs, uint64(1))
	wantEqual(t, must(node.EventLog("copy").Append(ctx, []byte("second"))), second)
}

func TestAnUpgradeIsHeldUntilItIsFinished(t *testing.T) {
	_, nodes, _ := network(t, 1)
	ctx, node := background(t), nodes[0]
	wantEqual(t, node.UpgradeHold(ctx), nil)
	wantEqual(t, must(node.UpgradeStatus(ctx)).Held, true)
	wantEqual(t, node.UpgradeFinish(ctx), nil)
	wantEqual(t, must(node.UpgradeStatus(ctx)).Held, false)
}
