// Bounds of ranges that only the store itself meets.
#pragma once

#include <cstddef>

namespace aspen::limits {

// For a reply, with the values that it leaves out.
inline constexpr size_t kRangeReadBytesMax = 8u << 20;
// For one page of stored changes: the keys that are listed, and those whose records are read.
inline constexpr size_t kChangesKeysMax = 8192;
inline constexpr size_t kChangesRecordsMax = 1024;

}  // namespace aspen::limits
