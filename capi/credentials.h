// The files that admit a node to its network: a ticket's file, the secret and the root key.
#pragma once

#include "core/module/node_options.h"

namespace aspen::capi {

// Sets `ticket`, and for "@FILE" also `reread_ticket`. Requires: `defaults` is set.
// Errors: IO, TICKET_INVALID.
Result<> convert_ticket(const char* given, node::NodeOptions& options);

// Without the white space around it. Errors: IO, INVALID_ARGUMENT.
Result<Bytes> read_secret(const std::string& path);

}  // namespace aspen::capi
