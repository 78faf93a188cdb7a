// Blobs in backups: every blob that the members hold, read and verified like any other read.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/backup.h"
#include "core/modules/blob/parts.h"

namespace aspen::blob {

// Fails if a pinned blob cannot be read, unless the backup is stale: that leaves it out.
rt::Task<Result<>> save_blobs(rt::Cx& cx, Parts& parts, module::Backup& backup);
// Writes the files. The keeper then finds them and lists this member as their holder.
rt::Task<Result<>> restore_blobs(rt::Cx& cx, Parts& parts, const module::BackupSource& source);
// Every blob that is pinned in a backup's store must be there whole.
std::unique_ptr<module::References> make_blob_references();

}  // namespace aspen::blob
