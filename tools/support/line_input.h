// Standard input as one message per line.
#pragma once

#include "tools/support/mesh_client.h"

namespace aspen::tools {

using SendLines = std::function<Result<>(const std::vector<aspen_bytes_t>&)>;

// Passes lines to `send` as they arrive, without their line ends, and returns their number. The first call
// has none, so that a bad name fails before there is input.
Result<size_t> send_lines(MeshClient& client, uint64_t bytes_max, const SendLines& send);

}  // namespace aspen::tools
