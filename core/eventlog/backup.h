// The logs' part of a backup: for each log its Entry, its Pages and its State, as encoded Chunks.
//
// Each log is copied from its leader as it was at one moment, later than the store's revision. So the
// checkpoints of folds, which are in the store, never lie beyond its end. Logs in memory are left out.
#pragma once

#include "core/eventlog/router.h"
#include "core/module/disk.h"

namespace aspen::eventlog {

// With `stale`, a log that cannot be copied is left out with a warning, and is restored empty.
// Errors: DEADLINE_EXCEEDED, naming a log that cannot be reached; CORRUPT; those of `sink`.
rt::Task<Result<>> back_up_logs(rt::Cx& cx, Router& router, bool stale, const module::BackupSink& sink);

// Writes the files. The node takes the logs over when it has started.
rt::Task<Result<>> restore_logs(rt::Cx& cx, module::Disk& disk, rt::Lane& lane,
                                const module::BackupSource& source);

}  // namespace aspen::eventlog
