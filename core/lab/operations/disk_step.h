// Fills the members' disks with blobs and log records, uses the store, and frees the space again.
#pragma once

#include "core/lab/operations/console.h"

namespace aspen::lab::operations {

// False after a violation.
bool fill_and_free(Console& console);

}  // namespace aspen::lab::operations
