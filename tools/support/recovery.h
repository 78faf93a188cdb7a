// The result of `aspen store recover` and `aspen group recover`.
#pragma once

#include "tools/support/mesh_client.h"

namespace aspen::tools {

void print_recovery(Format format, const std::string& name, const aspen_recovery_t& found);

}  // namespace aspen::tools
