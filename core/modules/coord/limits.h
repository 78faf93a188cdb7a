// The limits of coordination objects.
#pragma once

#include <cstddef>

#include "core/base/time.h"

namespace aspen::coord {

inline constexpr DurationNs kTtlDefault = 10 * kSecond;
// Of one node; beyond them, OVERLOADED.
inline constexpr size_t kHoldsMax = 100'000;
inline constexpr size_t kAcquiresMax = 4096;  // that wait; leaves the node requests for its renewals
inline constexpr size_t kDistinctTtlsMax = 1024;
// Holders and waiters of one object; beyond it, LIMIT_EXCEEDED.
inline constexpr size_t kClaimsMax = 100'000;
// Stored bytes; a step that would exceed them gets LIMIT_EXCEEDED. A row counts as its key, its value and
// kRowOverheadBytes.
inline constexpr uint64_t kObjectBytesMax = uint64_t{4} << 30;
inline constexpr uint64_t kAllObjectsBytesMax = uint64_t{16} << 30;
inline constexpr uint64_t kReserveBytes = uint64_t{1} << 30;  // beyond that, for locks and consumers
inline constexpr uint64_t kRowOverheadBytes = 64;
// What one call of Rules::abandoned or Rules::due may change.
inline constexpr size_t kHookRowsMax = 8000;

inline constexpr size_t kLockNamesMax = 64;  // acquired at once
inline constexpr size_t kCandidateBytesMax = 4096;
inline constexpr size_t kPartiesMax = 1024;
inline constexpr uint32_t kSequenceBlockDefault = 100;
inline constexpr size_t kSequenceBlocksMax = 10'000;  // cached by a node; beyond it, one is discarded
inline constexpr size_t kObserversMax = 1024;         // of a node
// The time that a rate limiter takes to refill, and its longest delay.
inline constexpr DurationNs kRefillTimeMax = 365 * 24 * 3600 * kSecond;

}  // namespace aspen::coord
