// Makes the damaged directory of a stopped sole member usable again (docs/operating/damage.md).
//
// A store whose state or log is damaged gets a new state, in a new history as after a restore. A damaged
// journal is written again. Each new folder is made in DIR/damaged and then changes places with the old one,
// the journal last. So nothing is erased, and a salvage that was interrupted can be repeated.
//
// Thread safety: none. Blocks on the disk.
#pragma once

#include "core/node/verify.h"

namespace aspen::node {

// The report and the errors are those of aspen_salvage.
Result<VerifyReport> salvage_directory(const std::string& path, bool is_declared_sole);

}  // namespace aspen::node
