// The limits of collections and the service registry. Beyond them, LIMIT_EXCEEDED.
#pragma once

#include <cstddef>

namespace aspen::collections {

inline constexpr size_t kKeyBytesMax = 3072;  // a store key also holds the name and the priority
inline constexpr size_t kValueBytesMax = 1u << 20;
// What one write may carry, and what it may move within a list. A clear takes as many steps as it needs.
inline constexpr size_t kBatchItemsMax = 2048;
inline constexpr size_t kBatchBytesMax = 3u << 20;
inline constexpr size_t kFeedsMax = 1024;      // open on one node, for collections and for the registry each
inline constexpr size_t kEndpointsMax = 4096;  // of one service, and registered by one node
inline constexpr size_t kLookupBytesMax = 128u << 20;  // of the rows that one lookup reads

}  // namespace aspen::collections
