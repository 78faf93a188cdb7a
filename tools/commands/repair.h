// `aspen node --repair`: a member with damaged data rejoins empty and copies it from the others.
#pragma once

#include <string>

#include "tools/commands/serve.h"

namespace aspen::tools {

// Waits until the cluster can do without the replicas of the stopped `member`, and moves them to the folder
// `damaged` in its directory. Returns the ticket to rejoin with: none with a secret, else that of
// `ticket_file`, else its own. Fails and changes nothing if there is no way to another member, if an object
// would be lost, or if an earlier repair's data is still there.
Result<std::string> prepare_repair(const NodeOptions& member, const std::string& ticket_file);

}  // namespace aspen::tools
