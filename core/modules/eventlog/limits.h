// Limits and timeouts of event logs. docs/guides/event-logs.md says what happens when each is reached.
#pragma once

#include <cstddef>
#include <cstdint>

#include "core/base/buggify.h"
#include "core/base/time.h"

namespace aspen::eventlog {

inline constexpr size_t kRecordBytesMax = 4u << 20;  // of one record, and of one append
inline constexpr size_t kBatchRecordsMax = 16'384;   // in one append or one read
inline constexpr size_t kReadBytes = 1u << 20;       // a read ends with the record that reaches this
inline constexpr size_t kLogsMax = 4096;             // in one network, unless a setting says otherwise
inline constexpr size_t kLogsOfVersion3Max = 256;    // earlier releases keep all of them awake
inline constexpr size_t kCreatingMax = 40;  // at once on one member, for clients; further ones are retried
inline constexpr uint32_t kReplicasDefault = 3;
inline constexpr uint32_t kReplicasMax = 7;
inline constexpr size_t kProducersMax = 4096;  // per log; the least recently used one is forgotten
inline constexpr size_t kCursorsMax = 4096;    // per log
inline constexpr size_t kReadersMax = 4096;    // that one node has open

// Unacknowledged appends of one node to one log. Further appends fail with OVERLOADED.
inline constexpr size_t kPendingBytesMax = 64u << 20;

inline constexpr DurationNs kSyncInterval = kSecond;  // the default of Durability::interval
inline constexpr DurationNs kSyncIntervalMax = 3600 * kSecond;
inline constexpr uint64_t kMemoryBytesMax = uint64_t{2}
                                            << 30;     // of logs in memory on one member, for clients
inline constexpr uint64_t kOverheadBytes = 16u << 10;  // that a log counts against quotas besides its records
inline constexpr uint64_t kMemoryBytesDefault = 256u << 20;  // the retention of Durability::memory

// Writes of one node to one log travel in batches, one at a time.
inline constexpr size_t kWriteBytes = 1u << 20;  // unless a single append is larger
inline constexpr size_t kWriteItemsMax = 128;    // appends without options share an item
inline constexpr size_t kSessionsMax = 1024;  // writing nodes per log; the least recently used is forgotten
// A writer that has had no reply for so long asks for the log's index first. The second is for a log that
// has half of kSessionsMax.
inline constexpr DurationNs kGreetAfter = 60 * kSecond;
inline constexpr DurationNs kGreetCrowdedAfter = kSecond;
inline constexpr size_t kListPage = 64;

// Of one peer's stream. Further requests are refused, and retried.
inline constexpr size_t kRequestsMax = 2 * kReadersMax;
inline constexpr size_t kRequestBytesMax = 64u << 20;
inline constexpr size_t kWritingBytesMax = 8u << 20;   // of one node's large writes; further ones wait
inline constexpr size_t kReadPauseBytes = 16u << 20;   // of unsent replies; then large reads wait
inline constexpr size_t kRereadsMax = 4;               // of those, at once
inline constexpr size_t kUnsentBytesMax = 256u << 20;  // of one stream

// Of one replica.
inline constexpr uint32_t kPageBytes = 16u << 10;
inline constexpr uint32_t kSegmentPages = 512;
inline constexpr uint64_t kChunkPages = 16;              // in a chunk of a snapshot or a backup
inline constexpr size_t kRecentPages = 16;               // stay in memory, for followers of the log's end
inline constexpr size_t kUnwrittenBytesMax = 32u << 20;  // then applying waits for the disk
inline constexpr size_t kRaftLogBytesMax = 8u << 20;
inline constexpr size_t kRaftLogEntriesMax = 16'384;
inline constexpr size_t kStateBytesMax = 8u << 20;
inline constexpr size_t kDamagedPagesMax = 1024;  // noted for repair; the scrubber finds the rest later

inline constexpr DurationNs kFollowTime = 5 * kSecond;   // that a leader holds a read at the log's end
inline constexpr DurationNs kAttemptTime = 2 * kSecond;  // for a reply; doubles with each miss
inline constexpr DurationNs kOverloadTime = kSecond;     // of retries, before OVERLOADED is returned
inline constexpr DurationNs kForceEraseTime =
    5 * kSecond;  // without a leader, before a log is deleted anyway
inline constexpr DurationNs kScrubPeriod = 250 * kMillisecond;
inline constexpr uint64_t kScrubPages = 64;              // per period and node
inline constexpr int kScrubStepsMax = 64;                // periods in a row for one log
inline constexpr DurationNs kScrubPause = 10 * kSecond;  // between passes over a log

// Quiet replicas take turns at their upkeep: so many of a member in each replicas::kUpkeepPeriod.
inline constexpr size_t kUpkeepsMax = 64;

// A retention limit of this or more means no limit. It fits a JavaScript number.
inline constexpr uint64_t kUnlimited = (uint64_t{1} << 53) - 1;
inline constexpr DurationNs kUnlimitedAge = DurationNs{100} * 365 * 86'400 * kSecond;

size_t logs_max();

inline size_t sessions_max() {
  return lab_limit("eventlog-sessions", kSessionsMax, 2);
}

inline size_t producers_max() {
  return lab_limit("eventlog-producers", kProducersMax, 2);
}

inline uint64_t chunk_pages() {
  return lab_limit("eventlog-chunk-pages", kChunkPages, 2);
}

inline size_t unwritten_bytes_max() {
  return lab_limit("eventlog-unwritten-bytes", kUnwrittenBytesMax, 8192);
}

}  // namespace aspen::eventlog
