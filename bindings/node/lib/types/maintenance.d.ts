import type { Restored, UpgradeState } from '../generated/records_gen.js';
import type { CallOptions } from '../index.js';

export type { Restored, UpgradeState };

/** A restore has no timeout by default. */
export interface RestoreOptions extends CallOptions {
  /** Default: the name that it has in the backup. */
  newName?: string | undefined;
}

/** The methods of a node for restores and upgrades. */
export interface MaintenanceMethods {
  /**
   * Makes the named store, with its logs and blobs, from a backup's directory on this machine. It needs a member's
   * ticket. Fails with ALREADY_EXISTS, NOT_FOUND, CORRUPT.
   */
  storeRestore(name: string, backup: string, options?: RestoreOptions): Promise<Restored>;
  /** Like `storeRestore`, for a log with its cursors, checkpoints and blobs. */
  eventLogRestore(name: string, backup: string, options?: RestoreOptions): Promise<Restored>;
  /** Keeps the cluster version and the stored formats until `upgradeFinish`. Needs the admin permission. */
  upgradeHold(options?: CallOptions): Promise<void>;
  /**
   * Raises the cluster version and ends the hold. Needs the admin permission. While a member is down or not upgraded,
   * it fails and the hold stays.
   */
  upgradeFinish(options?: CallOptions): Promise<void>;
  /** Whether the upgrade is held. `status` has the versions. Needs the admin permission. */
  upgradeStatus(options?: CallOptions): Promise<UpgradeState>;
}
