// The limits and defaults of queues.
#pragma once

#include <cstddef>

#include "core/base/time.h"

namespace aspen::coord::queue {

inline constexpr DurationNs kVisibilityDefault = 30 * kSecond;
inline constexpr uint32_t kAttemptsDefault = 5;
inline constexpr uint64_t kItemsDefault = 10'000'000;
inline constexpr DurationNs kBackoffDefault = 100 * kMillisecond;
inline constexpr DurationNs kBackoffMax = 300 * kSecond;  // where the doubling stops
inline constexpr DurationNs kDedupWindowDefault = 300 * kSecond;

// Beyond these, LIMIT_EXCEEDED.
inline constexpr size_t kItemBytesMax = 1U << 20;  // also of a batch
inline constexpr size_t kBatchItemsMax = 1000;     // an item changes up to 8 rows, or 9 with headers
inline constexpr size_t kLabelBytesMax = 255;      // a key or a deduplication id
inline constexpr DurationNs kDelayMax = kSecond * 3600 * 24 * 3650;
inline constexpr uint64_t kDedupIdsMax = 10'000'000;  // or more: see grown_limit()
inline constexpr uint64_t kDedupIdBytes = 256;        // what one counts as there
inline constexpr uint64_t kHeldItemsMax = 100'000;    // per node, queue and visibility timeout
inline constexpr uint64_t kHeldBytesMax = 64U << 20;
inline constexpr size_t kWorkersMax = 1024;  // per node

// Of a worker's handlers that have timed out and still run. Further ones keep their slots.
inline constexpr size_t kOverdueMax = 64;

inline constexpr size_t kUnsentMax = 100'000;    // operations per node and queue; then OVERLOADED
inline constexpr size_t kPipelinesMax = 8192;    // up to two per queue that a node is using; then OVERLOADED
inline constexpr size_t kReasonBytesMax = 1024;  // a longer one is cut
inline constexpr size_t kDeadLetterPage = 50;
inline constexpr uint32_t kPeekItemsDefault = 10;
inline constexpr size_t kPeekBytesMax = 16U << 20;  // a peek ends with the item that reaches it

}  // namespace aspen::coord::queue
