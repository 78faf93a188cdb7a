// The limits of placement, supervision and groups. docs/supervision.md lists those that a user can meet.
#pragma once

#include <cstddef>

#include "core/base/time.h"

namespace aspen::daemon {

// Exceeding these is LIMIT_EXCEEDED.
inline constexpr size_t kRequiredTagsMax = 16;
inline constexpr size_t kRelationsMax = 64;  // links and monitors that one daemon holds
inline constexpr size_t kMembersMax = 256;   // of a supervisor or a group
inline constexpr size_t kStandbysMax = 8;
inline constexpr DurationNs kFreezeTimeMax = 86'400 * kSecond;
inline constexpr DurationNs kSupervisionTimeMax = 86'400 * kSecond;  // of a restart period and a back-off

inline constexpr size_t kAncestorsMax = 16;  // older ones are dropped
inline constexpr size_t kMovesMax = 16;      // concurrent migrations from a draining host

// How long a host leaves a daemon without an owner to a better host, or to its standbys.
inline constexpr DurationNs kClaimTime = kSecond;
inline constexpr DurationNs kProbeTime = 250 * kMillisecond;   // for a standby's position
inline constexpr DurationNs kReservationTime = 5 * kSecond;    // a chosen host's load counts the daemon
inline constexpr DurationNs kHandOverTimeMax = 30 * kSecond;   // for a closing host to move its daemons
inline constexpr DurationNs kHandOverStallTime = 2 * kSecond;  // it gives up after so long without progress
inline constexpr DurationNs kProgressPeriod = 200 * kMillisecond;  // of a drain

}  // namespace aspen::daemon
