// The limits of forced actions and of the audit log (docs/operating/administration.md).
#pragma once

#include <cstddef>

#include "core/base/buggify.h"
#include "core/base/time.h"

namespace aspen::admin {

inline constexpr size_t kOperatorsMax = 16;
inline constexpr DurationNs kLifetimeDefault = 3600 * kSecond;
inline constexpr DurationNs kLifetimeMax = 7 * (86'400 * kSecond);
inline constexpr DurationNs kFreezeTimeDefault = 600 * kSecond;
inline constexpr size_t kNonceBytes = 16;
// Of used requests. When they are all taken, a request that expires before all of them is refused.
inline constexpr uint32_t kReceiptsMax = 1000;
inline constexpr size_t kDaemonsListedMax = 1000;
inline constexpr uint32_t kObjectsPerPage = 1000;

// For each action, so that a flood of one cannot displace the others. The oldest entries are deleted.
inline constexpr uint32_t kEntriesPerActionMax = 1000;
// That a member holds until the leader has written them. The oldest are dropped.
inline constexpr size_t kPendingEntriesMax = 1000;
// How long the reply to an action waits for its entry.
inline constexpr DurationNs kEntryWait = kSecond;
inline constexpr size_t kDetailBytesMax = 2048;

inline constexpr size_t kStreamsPerPeerMax = 16;
inline constexpr DurationNs kRequestTime = 10 * kSecond;

inline uint32_t receipts_max() {
  return lab_limit("admin-receipts", kReceiptsMax, 2);
}

}  // namespace aspen::admin
