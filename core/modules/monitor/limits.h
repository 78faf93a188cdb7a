// The limits of monitoring, and the thresholds of its checks (docs/operating/monitoring.md).
#pragma once

#include <cstddef>

#include "core/base/time.h"
#include "core/module/series.h"

namespace aspen::monitor {

inline constexpr size_t kSamplesMax = 4096;  // of one node; labelled series are dropped first
inline constexpr size_t kNodesMax = 256;     // that one call asks; members first
inline constexpr size_t kMetricNameBytesMax = 96;
inline constexpr size_t kTroubleBytesMax = 1024;
inline constexpr size_t kRequestsPerPeerMax = 32;
// A node that is silent this long is unreachable. A member has half of it to confirm the quorum.
inline constexpr DurationNs kAnswerTime = 3 * kSecond;

inline constexpr DurationNs kQuorumPollPeriod = 200 * kMillisecond;
inline constexpr DurationNs kQuorumLogPeriod = 30 * kSecond;

inline constexpr uint64_t kLimitWarningPercent = 80;
inline constexpr DurationNs kBacklogAgeMax = 3600 * kSecond;
inline constexpr size_t kClientTicketsMax = 16;  // that a member reports; those that expire first
inline constexpr uint64_t kLagEntriesMax = 100'000;
inline constexpr DurationNs kClockSkewMax = 500 * kMillisecond;
inline constexpr DurationNs kSyncMedianMax = 25 * kMillisecond;
inline constexpr uint64_t kPacketBytesMin = 1300;

}  // namespace aspen::monitor
