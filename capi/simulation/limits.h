// The limits of the simulation library. docs/simulation.md lists them.
#pragma once

#include <cstddef>

#include "core/base/time.h"

namespace aspen::simulation {

inline constexpr uint32_t kMembersMax = 9;
inline constexpr size_t kHostsMax = 100;
inline constexpr size_t kHostNameBytesMax = 64;
inline constexpr size_t kHostMachinesMax = 250;  // a host's open nodes and data directories
inline constexpr DurationNs kBusyDefault = 3600 * kSecond;
inline constexpr TimeNs kRunTimeMax = kSecond * 86'400 * 365 * 100;
inline constexpr DurationNs kSettleTimeMax = 60 * kSecond;

inline constexpr size_t kTimelineEventsMax = 50'000;  // the newest are kept
inline constexpr size_t kNoteBytesMax = 1000;
inline constexpr size_t kFailureBytesMax = 64U << 10;

inline constexpr size_t kShrinkRunsMax = 100;
inline constexpr DurationNs kShrinkBusyMax = 2 * 3600 * kSecond;  // of all those runs

// Of real time, for which one thread may keep virtual time from passing.
inline constexpr DurationNs kRealSleepMax = kSecond;
inline constexpr DurationNs kRealWorkMax = 60 * kSecond;

}  // namespace aspen::simulation
