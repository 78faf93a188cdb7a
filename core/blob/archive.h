// Blobs in backups: every blob that the members hold, read and verified like any other read.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/blob/parts.h"

namespace aspen::blob {

// Fails if a blob cannot be read, unless the backup is `stale`: that logs the blob and leaves it out.
rt::Task<Result<>> save_blobs(rt::Cx& cx, Parts& parts, bool stale, const module::BackupSink& sink);
// Writes the files. The keeper then finds them and lists this member as their holder.
rt::Task<Result<>> restore_blobs(rt::Cx& cx, Parts& parts, const module::BackupSource& source);

}  // namespace aspen::blob
