// The limits of the store: its data model, sessions and watches.
#pragma once

#include <cstddef>
#include <cstdint>

#include "core/base/limits.h"

namespace aspen::limits {

inline constexpr size_t kKeyBytesMax = 4u << 10;
inline constexpr size_t kValueBytesMax = 4u << 20;
// A transaction: what follows counts over all that are nested in it.
inline constexpr size_t kTransactionOpsMax = 4096;  // compares and operations
inline constexpr size_t kTransactionBytesMax = 8u << 20;
inline constexpr size_t kTransactionDepthMax = 8;  // inside each other, below the outermost
inline constexpr size_t kBranchDepthMax = 8;       // branches of branches, the outermost counted
inline constexpr size_t kTransactionReplyBytesMax = 8u << 20;
inline constexpr size_t kTransactionRowsMax = 100'000;  // that compares of ranges look at
// What one revision may change: keys, and their bytes.
inline constexpr size_t kRevisionKeysMax = 10'000;
inline constexpr size_t kRevisionKeyBytesMax = 8u << 20;
// A branch, which changes at most kRevisionKeysMax keys.
inline constexpr size_t kBranchOpsMax = 32'768;                // compares and operations of its commit
inline constexpr DurationNs kBranchHoldTime = 3600 * kSecond;  // for which it holds back compaction
// Leases. All keys of one go at one revision.
inline constexpr size_t kLeasesMax = 100'000;
inline constexpr size_t kLeaseKeysMax = kRevisionKeysMax;
inline constexpr size_t kLeaseKeyBytesMax = kRevisionKeyBytesMax;
inline constexpr size_t kLeaseValueBytesMax = 32u << 20;  // which become history in one step when it ends
inline constexpr DurationNs kLeaseTtlMin = 100 * kMillisecond;
inline constexpr DurationNs kLeaseTtlMax = 365 * 24 * 3600 * kSecond;
inline constexpr size_t kLeasesExpireMax = 4096;  // in one command
inline constexpr size_t kQuotasMax = 1000;
inline constexpr size_t kRangeEntriesMax = 10'000;  // per reply; a larger range continues
inline constexpr size_t kRangeRowsMax = 4096;  // passed over in a step: erased, or newer than it asks for
inline constexpr size_t kRangeBytesMax = 4u << 20;   // per reply, at least one entry is always returned
inline constexpr size_t kTupleBytesMax = 64u << 10;  // packed; as a key also at most kKeyBytesMax
inline constexpr size_t kTupleDepthMax = 32;         // tuples inside each other, below the outermost

inline constexpr size_t kSessionsMax = 10'000;      // per group; the least recently used goes first
inline constexpr size_t kSessionsPerNodeMax = 256;  // of them; then this node's least recently used goes
inline constexpr size_t kSessionResultsMax = kOpsInFlightMax;
inline constexpr size_t kRequestsPerPeerMax = 2 * kOpsInFlightMax;
inline constexpr size_t kRequestStreamsPerPeerMax = 8;  // a node needs five
// What the replies kept for sessions may take, with an overhead for each. Over the first a session's writes
// are refused; over the second a node's least recently used sessions go, over the third anybody's.
inline constexpr size_t kSessionReplyBytesMax = 4u << 20;
inline constexpr size_t kNodeSessionsReplyBytesMax = 32u << 20;
inline constexpr size_t kSessionsReplyBytesMax = 256u << 20;
inline constexpr size_t kReplyOverheadBytes = 64;

// Watches.
inline constexpr size_t kWatchersMax = 100'000;        // that one member serves
inline constexpr size_t kWatchersPerPeerMax = 10'000;  // of them, and that one node keeps open
inline constexpr size_t kWatchCreditMax = 16u << 20;   // bytes of events that a watcher lets the member send
inline constexpr size_t kWatchWindowBytes =
    1u << 20;  // what a watch keeps for its user, if nothing else is said
inline constexpr size_t kWatchRevisionBytesMax = 64u << 20;  // of one revision that is put together
inline constexpr size_t kWatchRingBytes = 32u << 20;         // recent changes, in memory for who is behind
inline constexpr size_t kWatchPageBytes = 1u << 20;          // of older ones, read from the store at a time
inline constexpr size_t kWatchBatchBytes = 256u << 10;       // of events in a frame, then the next begins
inline constexpr size_t kWatchStepEvents = 4096;        // looked at for one watcher before another's turn
inline constexpr size_t kWatchEventOverheadBytes = 64;  // what an event costs beside its key and values
inline constexpr size_t kWatchBatchEventsMax = kWatchBatchBytes / kWatchEventOverheadBytes;
// Pairs of a watcher and an event in one loop iteration; further watchers catch up in steps.
inline constexpr size_t kWatchFanOutMax = 1u << 20;
inline constexpr size_t kWatchStreamBytesMax = 4u << 20;  // unacknowledged; then a peer's watches wait
inline constexpr DurationNs kWatchProgressMin = 100 * kMillisecond;

}  // namespace aspen::limits
