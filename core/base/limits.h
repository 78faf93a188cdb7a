// The bounds that several folders share (law 4); each folder has a limits.h for its own. Sizes are bytes and
// counts are items. What a user can meet is readable through the C ABI (aspen_limit_get).
#pragma once

#include <cstddef>
#include <cstdint>

#include "core/base/time.h"

namespace aspen::limits {

// The wire.
inline constexpr size_t kFrameBytesMax = 16u << 20;
inline constexpr size_t kAddressBytesMax = 255;  // "host:port"
inline constexpr size_t kTicketBytesMax = 4096;  // text form
inline constexpr size_t kTicketPeersMax = 16;
inline constexpr size_t kMembersMax = 64;  // voters and learners of one group
inline constexpr size_t kErrorMessageBytesMax = 4096;

// Membership.
inline constexpr size_t kGrantChainMax = 4;
inline constexpr size_t kGrantScopeBytesMax = 255;

// Client sessions and requests.
inline constexpr size_t kOpsInFlightMax = 4096;  // per node handle; more are refused OVERLOADED

inline constexpr size_t kGroupsMax = 8'192;  // of a node, beside the store's

}  // namespace aspen::limits
