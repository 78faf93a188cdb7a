// The limits of Raft and of its log in the journal.
#pragma once

#include <cstddef>
#include <cstdint>

#include "core/base/time.h"

namespace aspen::limits {

// Raft.
// Then it is compacted; more is kept for a while for members that are behind (raft/driver.cc).
inline constexpr size_t kLogBytesMax = 64u << 20;
inline constexpr size_t kLogEntriesMax = 400'000;
inline constexpr size_t kAppendBytesMax = 1u << 20;            // entries of one append message, at least one
inline constexpr size_t kAppendsInFlightMax = 64;              // per follower
inline constexpr size_t kAppendsInFlightBytesMax = 16u << 20;  // per follower; one append may be over it
// A follower that lacks so many committed entries fetches them from several members, so many at a time; what
// came out of order takes at most so much.
inline constexpr size_t kCatchUpEntries = 16'384;
inline constexpr size_t kCatchUpEntriesMax = 100'000;
inline constexpr size_t kCatchUpBytesMax = 64u << 20;
inline constexpr size_t kProposalsQueuedBytesMax = 64u << 20;
inline constexpr size_t kSnapshotChunkBytes = 256u << 10;
inline constexpr DurationNs kSnapshotTransferTimeout = 600 * kSecond;

// The logs of a node's groups in its journal.
inline constexpr size_t kLogsBytesMax = 4ull << 30;  // on disk, of all groups
inline constexpr size_t kLogsDeadSegmentsMax = 4;  // of records nobody needs, before the slowest log is moved
inline constexpr size_t kLogMoveBytes = 1u << 20;  // copied of logs that are moved, with each write, at least
inline constexpr size_t kLogVerifyBytes = 64u << 10;  // read and checked at a time
inline constexpr DurationNs kLogVerifyPeriod = 250 * kMillisecond;
inline constexpr DurationNs kLogVerifyPause = 2 * kSecond;  // from its end to its beginning
inline constexpr DurationNs kLogMaintainPeriod = 100 * kMillisecond;
inline constexpr DurationNs kLogRoomPeriod = 1 * kSecond;  // between attempts to find room on a full disk

}  // namespace aspen::limits
