// `aspen node --repair`: a member with damaged data rejoins empty and copies it from the others.
#pragma once

#include <string>

#include "tools/support/failure.h"

namespace aspen::tools {

// Moves the replicated data of the stopped member in `dir` to `dir`/damaged, and returns the ticket to rejoin
// with: that of `ticket_file`, else `join`. Fails and changes nothing if neither names another member, or if
// an earlier repair's data is still there.
Result<std::string> prepare_repair(const std::string& dir, const std::string& ticket_file,
                                   const std::string& join);

}  // namespace aspen::tools
