// For `aspen node --check`. The engine checks these options only when it opens a node.
#pragma once

#include "tools/commands/serve.h"

namespace aspen::tools {

// Looks only at their form, and resolves no name.
Result<> check_tcp_options(const NodeOptions& options);

}  // namespace aspen::tools
