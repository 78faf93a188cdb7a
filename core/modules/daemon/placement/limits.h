// The limits of placement, supervision and groups. docs/guides/supervision.md lists those that a user can
// meet.
#pragma once

#include <cstddef>

#include "core/base/time.h"

namespace aspen::daemon {

// Exceeding these is LIMIT_EXCEEDED.
inline constexpr size_t kRequiredTagsMax = 16;
inline constexpr size_t kRelationsMax = 64;  // links and monitors that one daemon holds
inline constexpr size_t kMembersMax = 256;   // of a supervisor or a group
inline constexpr size_t kStandbysMax = 8;
inline constexpr size_t kTreeDepthMax = 8;                     // levels of supervisors
inline constexpr DurationNs kShutdownTimeMax = 600 * kSecond;  // of a child
inline constexpr size_t kMonitorsMax = 1024;                   // that a node has open
inline constexpr DurationNs kFreezeTimeMax = 86'400 * kSecond;
inline constexpr DurationNs kSupervisionTimeMax = 86'400 * kSecond;  // of a restart period and a back-off

inline constexpr size_t kAncestorsMax = 16;         // older ones are dropped
inline constexpr size_t kMovesMax = 16;             // concurrent migrations from a draining host
inline constexpr size_t kCandidatesMax = 256;       // hosts compared for one daemon
inline constexpr size_t kReservationsMax = 10'000;  // then the oldest ends early
inline constexpr size_t kUnreadExitsMax = 256;      // of a monitor; then the oldest is dropped
inline constexpr size_t kRoutesMax = 1024;          // groups whose members a caller caches

// How long a host leaves a daemon without an owner to a better host.
inline constexpr DurationNs kClaimTime = 500 * kMillisecond;
inline constexpr DurationNs kConsultTime = kSecond;                // for a host's Report
inline constexpr DurationNs kReservationTime = 5 * kSecond;        // a chosen host's load includes the daemon
inline constexpr DurationNs kRouteTime = kSecond;                  // a caller caches a group's members
inline constexpr DurationNs kRebalanceTimeMax = 30 * kSecond;      // for one migration
inline constexpr DurationNs kProgressPeriod = 200 * kMillisecond;  // of a drain

// Up to so many daemons of this size move at once, while each takes less than this time.
inline constexpr size_t kSmallMovesMax = 256;
inline constexpr size_t kSmallStateBytes = 64U << 10;
inline constexpr DurationNs kQuickMoveTime = kSecond;
// A closing host saves so many daemons at once. Those that wait for their move then process their events this
// often.
inline constexpr size_t kParksMax = 256;
inline constexpr DurationNs kParkTime = 500 * kMillisecond;

inline constexpr DurationNs kBalanceQuietTime = 10 * kSecond;    // from the hosts' last change to a round
inline constexpr DurationNs kBalancePause = 200 * kMillisecond;  // after each move of that round
inline constexpr size_t kRebalanceFailuresMax = 16;              // then an operator's round ends

// A closing host stops moving its daemons after the first of these, or the second without progress.
inline constexpr DurationNs kHandOverTimeMax = 60 * kSecond;
inline constexpr DurationNs kHandOverStallTime = 3 * kSecond;
inline constexpr DurationNs kHandOverRestartTime = 15 * kSecond;  // for supervisors to restart its daemons
// It waits longer for a snapshot than the kStuckTime for an event.
inline constexpr DurationNs kHandOverSnapshotTime = 10 * kSecond;
// A daemon that is in one callback for this long leaves its place among the kMovesMax to another.
inline constexpr DurationNs kMoveYieldTime = 250 * kMillisecond;
inline constexpr size_t kHostsTriedMax = 8;  // by one spawn or migration

}  // namespace aspen::daemon
