// The limits of all objects that steps change.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace aspen::coord {

// Holders and waiters of one object; beyond it, LIMIT_EXCEEDED.
inline constexpr size_t kClaimsMax = 100'000;
// Stored bytes; a step that would exceed them gets LIMIT_EXCEEDED. A row counts as its key, its value and
// kv::kRowOverheadBytes.
inline constexpr uint64_t kObjectBytesMax = uint64_t{4} << 30;
// From kv::kClusterVersionKeptWork on, the limits of one object grow to half of the capacity. A leader states
// no capacity while less than half is used.
inline constexpr uint64_t kUnstatedCapacity = INT64_MAX;
constexpr uint64_t grown_limit(uint64_t least, uint64_t capacity, uint64_t bytes_each = 1) {
  return std::max(least, capacity / 2 / bytes_each);
}
// Of all objects, before kv::kClusterVersionTeams and on a disk of unknown size.
inline constexpr uint64_t kAllObjectsBytesMax = uint64_t{16} << 30;
inline constexpr uint64_t kReserveDivisor = 16;  // that part of it may be added, by locks and consumers
// What one call of Rules::abandoned or Rules::due may change.
inline constexpr size_t kHookRowsMax = 8000;

}  // namespace aspen::coord
