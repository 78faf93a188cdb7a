// Limits and timeouts of blobs. docs/guides/blobs.md says what happens when each is reached.
#pragma once

#include <cstddef>
#include <cstdint>

#include "core/base/buggify.h"
#include "core/base/time.h"

namespace aspen::blob {

inline constexpr size_t kChunkBytes = 1u << 20;
inline constexpr size_t kChunksMax = 65'536;
inline constexpr uint64_t kBlobBytesMax = uint64_t{kChunkBytes} * kChunksMax;
inline constexpr size_t kCallBytesMax = 256u << 20;  // of one put, get, write or read
inline constexpr uint32_t kReplicasDefault = 3;
inline constexpr uint32_t kReplicasMax = 7;
inline constexpr size_t kHoldersMax = 16;       // including surplus copies
inline constexpr size_t kPinsMax = 1024;        // of one blob
inline constexpr size_t kPinStepsMax = 256;     // of one transaction; each rewrites a whole entry
inline constexpr size_t kLinksMax = 64;         // of one blob
inline constexpr size_t kOverheadBytes = 4096;  // that a blob counts against quotas besides its size
inline constexpr size_t kLocationBytesMax = 4096;
inline constexpr size_t kFilesMax = 250'000;  // on one member
inline constexpr size_t kPageEntriesMax = 256;
inline constexpr size_t kListedMembersMax = 1024;  // of a failure domain, and as many domains
inline constexpr DurationNs kTtlMax = DurationNs{100} * 365 * 86'400 * kSecond;

// Of one node.
inline constexpr size_t kWritersMax = 64;
inline constexpr size_t kReadersMax = 1024;
inline constexpr size_t kFileServicesMax = 64;
inline constexpr size_t kPutsMax = 16;             // large ones, and as many small ones; further ones wait
inline constexpr size_t kAsksMax = 32;             // likewise
inline constexpr size_t kPutBytesMax = 32u << 20;  // likewise, counting a window of chunks for each
inline constexpr uint64_t kCacheBytes = 32u << 20;
inline constexpr size_t kWindowChunks = 6;       // unacknowledged by a holder, or fetched ahead of a reader
inline constexpr size_t kWindowChunksMax = 24;   // on a fast, long path
inline constexpr size_t kWindowsChunksMax = 96;  // what the open readers and writers share for that

// Of one member. Further requests are refused, and retried.
inline constexpr size_t kRequestsPerPeerMax = 128;
inline constexpr size_t kRequestsMax = 1024;  // of clients
inline constexpr size_t kUploadsMax = 256;
inline constexpr size_t kSyncBytes = 32u << 20;  // written to a file between two syncs

inline constexpr DurationNs kConnectTime = 2 * kSecond;
inline constexpr DurationNs kStoreTime = 5 * kSecond;    // for one use of the catalog or of outside storage
inline constexpr DurationNs kAnswerTime = 30 * kSecond;  // for a member's reply
inline constexpr DurationNs kStragglerTime =
    3 * kSecond;  // for the other holders once a majority has replied
inline constexpr DurationNs kSilenceTime = 400 * kMillisecond;   // the same, for one that is silent
inline constexpr DurationNs kLongAnswerTime = 86'400 * kSecond;  // for work on a whole blob or on all blobs
inline constexpr DurationNs kRetryTime = 10 * kSecond;           // of a call without a deadline
inline constexpr DurationNs kUploadIdleTime = 600 * kSecond;     // between two chunks of an upload
inline constexpr DurationNs kRetryPause = 100 * kMillisecond;
inline constexpr DurationNs kQuotaLagTime = 200 * kMillisecond;  // before a quota refuses an upload
inline constexpr DurationNs kShunTime = 30 * kSecond;     // during which an unreachable member is asked last
inline constexpr DurationNs kDomainsTime = 10 * kSecond;  // for which a client reuses the failure domains

inline constexpr DurationNs kRepairAfter = 30 * kSecond;  // until a failed member's copies are replaced
// After a start, or a catalog write of unknown outcome: a write that is under way may still list the file.
inline constexpr DurationNs kUnlistedTime = 30 * kSecond;
inline constexpr DurationNs kKeeperPeriod = 5 * kSecond;
inline constexpr DurationNs kRefusalTime = 20 * kSecond;  // for which a full member is passed over
inline constexpr DurationNs kSweepPeriodPerPage = 30 * kSecond;
inline constexpr DurationNs kSweepPeriod = 600 * kSecond;  // at most; also the longest back-off
inline constexpr DurationNs kCollectGrace = 86'400 * kSecond;
// The same on a member that is short of space (collector.h), and when an upload waits for it.
inline constexpr DurationNs kShortGrace = 60 * kSecond;
inline constexpr DurationNs kUrgentGrace = 2 * kSecond;
// An open reader tells the holders of itself after the first, and then with that period. It counts for the
// third.
inline constexpr DurationNs kReaderNoticeDelay = kUrgentGrace / 4;
inline constexpr DurationNs kReaderNoticePeriod = 5 * kSecond;
inline constexpr DurationNs kReaderNoticeTime = 3 * kReaderNoticePeriod;
// Of a member's put that only brings the bytes of a listed blob. It extends no pin, and quotas count them
// already.
inline constexpr DurationNs kRestoreTtl = 1;
inline constexpr DurationNs kPartTime = 3600 * kSecond;  // for which an interrupted copy can be resumed
inline constexpr DurationNs kScrubDelay = 60 * kSecond;  // after a start
inline constexpr DurationNs kScrubPeriod = 86'400 * kSecond;
inline constexpr DurationNs kScrubPause = 50 * kMillisecond;  // after each chunk

// Shares of a member's capacity. Above the first it moves cold blobs to peers that stay below the second.
inline constexpr double kHighWater = 0.85;
inline constexpr double kLowWater = 0.70;
inline constexpr double kShortageWater = 0.90;  // of pinned blobs; then the oldest results of jobs go

// A blob's heat counts the times that this node's programs have read it. From kHot on, a member keeps a copy.
inline constexpr double kHot = 2.5;
inline constexpr DurationNs kHeatHalfLife = 1800 * kSecond;
inline constexpr size_t kHeatEntriesMax = 4096;

// kFilesMax, unless a setting says otherwise.
size_t files_max();

inline uint32_t page_entries_max() {
  return lab_limit("blob-page-entries", uint32_t{kPageEntriesMax}, 4);
}

}  // namespace aspen::blob
