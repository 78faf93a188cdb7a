// What an operator can force on a daemon. Each is one conditional write, so it works when the host hangs or
// is unreachable. The caller checks the operator's authority.
//
// Each returns the daemon as it was. With `dry_run` it only checks. Errors: NOT_FOUND (the daemon or a
// migration).
#pragma once

#include "core/daemon/storage.h"

namespace aspen::daemon {

// Fences the instance, if there is one. A host then restores the checkpoint and replays the log.
rt::Task<Result<Stored>> restart_daemon(rt::Cx& cx, Storage storage, bool dry_run = false);
// The target takes over as soon as it has restored the state, without catching up first. No acknowledged
// event is lost; channel messages can be, as in a restart.
rt::Task<Result<Stored>> force_cutover(rt::Cx& cx, Storage storage, bool dry_run = false);
// The daemon stays on the source, and the migration fails with UNAVAILABLE.
rt::Task<Result<Stored>> abort_migration(rt::Cx& cx, Storage storage, bool dry_run = false);

}  // namespace aspen::daemon
