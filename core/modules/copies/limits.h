// Limits and timeouts of the census, of removals and of backups' sessions (docs/operating/operation.md,
// docs/operating/backup.md).
#pragma once

#include <cstddef>

#include "core/base/time.h"

namespace aspen::copies {

inline constexpr size_t kRequestsPerPeerMax = 32;
inline constexpr size_t kKindsMax = 16;    // of objects
inline constexpr size_t kLossesMax = 256;  // sentences
inline constexpr DurationNs kRequestTime = 60 * kSecond;

inline constexpr DurationNs kPatienceMax = 10 * kSecond;      // for a member's part of a census
inline constexpr DurationNs kDoubtTime = 300 * kMillisecond;  // for one that seems to be down
inline constexpr DurationNs kRecentTime = 5 * kSecond;        // for which metrics reuse a census
inline constexpr DurationNs kRegisterPeriod = kSecond;        // of programs' groups
inline constexpr DurationNs kLeavingTime = 30 * kSecond;      // after the last step of a removal
inline constexpr DurationNs kRemovalPatience = 10 * kSecond;  // without an answer or a quorum
inline constexpr DurationNs kStallTime = 30 * kSecond;        // without a copy that moves

inline constexpr DurationNs kHoldTime = 800 * kMillisecond;  // for which a backup may hold writes back
inline constexpr DurationNs kSessionTime = 30 * kSecond;     // of a backup that is not heard of
inline constexpr size_t kSessionsMax = 16;

}  // namespace aspen::copies
