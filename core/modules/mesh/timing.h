// The pace of the mesh protocol. LocalHealth stretches most of these times. docs/concepts/mesh.md explains
// them.
#pragma once

#include "core/modules/mesh/limits.h"

namespace aspen::mesh {

// A mesh with more live nodes is large: its news goes through the members instead of every neighbour.
inline constexpr size_t kSmallMeshMax = 16;

// News.
inline constexpr size_t kHomesMax = 8;                      // members that a node chooses its home from
inline constexpr DurationNs kHomePingPeriod = 7 * kSecond;  // version 2 forgets a listener after 10 s
inline constexpr DurationNs kContactTime = 30 * kSecond;
inline constexpr DurationNs kGossipPause = 100 * kMillisecond;  // between two messages, in a large mesh
inline constexpr DurationNs kGossipPausePerTarget = 2 * kMillisecond;
inline constexpr DurationNs kVisitTime = kSecond;        // for which a node that offers nothing is no news
inline constexpr DurationNs kRecentTime = 10 * kSecond;  // of news that is repeated for a new listener
inline constexpr size_t kRecentNewsMax = 64;

// Fetching records.
inline constexpr DurationNs kFetchTime = kSecond;      // then a record is asked for again
inline constexpr size_t kRecordsPerTurn = 8;           // whose signatures are checked
inline constexpr size_t kBacklogBytesMax = 16U << 20;  // beyond it, records are checked at once

// Repair in a large mesh: of a difference that stays the same, and of any.
inline constexpr DurationNs kSteadyDifferenceTime = 1500 * kMillisecond;
inline constexpr DurationNs kAnyDifferenceTime = 20 * kSecond;

// Failure detection.
inline constexpr DurationNs kProbePeriod =
    500 * kMillisecond;  // of the successor; twice that in a large mesh
inline constexpr DurationNs kNeighbourProbePeriod = 3 * kSecond;
inline constexpr DurationNs kDirectProbeTime = 400 * kMillisecond;
inline constexpr DurationNs kProbeTime = 1200 * kMillisecond;
inline constexpr DurationNs kSuspicionTime = 3 * kSecond;
inline constexpr DurationNs kHearsayTime = 20 * kSecond;  // of a suspicion that nobody confirms
inline constexpr size_t kSuccessorProbesMax = 16;
inline constexpr size_t kIndirectProbes = 3;
inline constexpr size_t kRelayedProbesMax = 1024;

// Dials of nodes other than members.
inline constexpr size_t kDialsMax = 4;
inline constexpr DurationNs kDialSlotTime = 500 * kMillisecond;  // then a dial no longer holds up the next
inline constexpr DurationNs kDialPauseMax = 30 * kSecond;

}  // namespace aspen::mesh
