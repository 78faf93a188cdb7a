// The limits of the simulation library. docs/guides/simulation.md and docs/guides/races.md list them.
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
inline constexpr DurationNs kStartTimeMax = kSecond;
inline constexpr DurationNs kSettleTimeMax = 60 * kSecond;

inline constexpr size_t kTimelineEventsMax = 50'000;  // the newest are kept
inline constexpr size_t kNoteBytesMax = 1000;
inline constexpr size_t kFailureBytesMax = 64U << 10;

inline constexpr size_t kShrinkRunsMax = 100;
inline constexpr DurationNs kShrinkBusyMax = 2 * 3600 * kSecond;  // of all those runs

inline constexpr size_t kAimedFaultsMax = 10;  // of one period of random faults
inline constexpr size_t kDelaysMax = 200;      // of a run
inline constexpr DurationNs kDelayMax = 50 * kMillisecond;
inline constexpr DurationNs kLongDelayMax = 400 * kMillisecond;  // while the fault `latency` is allowed
inline constexpr DurationNs kCancelledTimeoutMax = 10 * kSecond;

// Of the exhaustive search.
inline constexpr size_t kSearchRunsDefault = 1000;
inline constexpr size_t kSearchRunsMax = 100'000;
inline constexpr size_t kStepsMax = 1000;  // of a run
inline constexpr size_t kOvertakesMax = 100;
inline constexpr DurationNs kStepTime = 500 * kMicrosecond;  // for news of a change to reach all nodes
inline constexpr DurationNs kSlowStepTime =
    6 * kMillisecond;                                         // for the engine's batches, or a look at a host
inline constexpr DurationNs kShortSleep = 10 * kMillisecond;  // steps wait for those, for kDelayMax in a run

// Of real time, for which one thread may keep virtual time from passing.
inline constexpr DurationNs kRealSleepMax = kSecond;
inline constexpr DurationNs kRealWorkMax = 60 * kSecond;

}  // namespace aspen::simulation
