// The modules whose part of a backup the store refers to.
#pragma once

#include "core/backup/backup_references.h"

namespace aspen::node {

BackupReferences make_backup_references();

}  // namespace aspen::node
