// The result of path MTU discovery, for diagnostics.
#pragma once

#include "core/net/connection.h"

namespace aspen::net {

// The largest UDP payload that the connection sends now; 0 unless it is an established QUIC connection.
size_t packet_bytes(const Connection& connection, TimeNs now);

}  // namespace aspen::net
