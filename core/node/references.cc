#include "core/node/references.h"

#include "core/modules/blob/archive.h"
#include "core/modules/copies/group_archive.h"
#include "core/modules/eventlog/backup.h"

namespace aspen::node {

BackupReferences make_backup_references() {
  BackupReferences references;
  references.add("blobs", blob::make_blob_references());
  references.add("event_logs", eventlog::make_log_references());
  references.add("program_groups", copies::make_group_references());
  return references;
}

}  // namespace aspen::node
