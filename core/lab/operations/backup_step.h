// A backup that is made while the application is busiest, and the check of what is restored from it.
#pragma once

#include "core/lab/operations/console.h"

namespace aspen::lab::operations {

struct MadeBackup {
  std::map<std::string, Bytes> files;
  Moment begun = 0;
  Moment ended = 0;
};

// Nothing after a violation.
std::optional<MadeBackup> back_up(Console& console);
// Restores it on a new machine with that `number`, runs the application's programs there, and audits them.
void check_restore(Console& console, const MadeBackup& backup, uint64_t number);

}  // namespace aspen::lab::operations
