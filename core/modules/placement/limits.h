// Limits and times of placement. docs/operating/placement.md says what they mean for users.
#pragma once

#include <cstddef>

#include "core/base/time.h"

namespace aspen::placement {

// For each kind of group.
inline constexpr size_t kMovesMax = 8;              // under way, before pins and balancing wait
inline constexpr size_t kRepairsPerMemberMax = 16;  // replicas arriving at a member, before repairs wait
inline constexpr size_t kTransfersMax = 64;         // of leadership, in one round

inline constexpr DurationNs kSteadyAfter = 3 * kSecond;  // of answering, before a member gets more work
inline constexpr DurationNs kAwayAfter = 10 * kSecond;   // of silence, before a move to a member is undone
inline constexpr DurationNs kLostAfter = 600 * kSecond;  // of silence, before its replicas are replaced

inline constexpr DurationNs kBusyPeriod = 200 * kMillisecond;  // between rounds; doubles while none acts
inline constexpr DurationNs kCalmPeriod = 1600 * kMillisecond;
inline constexpr DurationNs kSurveyTime = kSecond;  // for a member's report
inline constexpr DurationNs kTransferTime =
    2 * kSecond;  // before another is tried; doubles with each failure
inline constexpr DurationNs kTransferPauseMax = 32 * kSecond;
inline constexpr DurationNs kRequestTime = 5 * kSecond;  // of one member, for a listing or a change

inline constexpr size_t kListPage = 1024;
inline constexpr size_t kRequestsPerPeerMax = 16;

}  // namespace aspen::placement
