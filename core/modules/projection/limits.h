// Limits and timeouts of folds and models. docs/guides/event-logs.md says what happens when each is reached.
#pragma once

#include <cstddef>
#include <cstdint>

#include "core/base/time.h"

namespace aspen::projection {

inline constexpr size_t kFoldsMax = 256;             // that one node has open, including models
inline constexpr size_t kWatchesMax = 1024;          // likewise
inline constexpr uint32_t kWorkRecordsMax = 1024;    // in one batch of work
inline constexpr size_t kStateBytesMax = 64u << 20;  // of a snapshot, and of a model's export
inline constexpr size_t kChunkBytes = 1u << 20;      // of one row of a checkpoint
inline constexpr size_t kFailureBytesMax = 4096;     // a longer message is cut

// The default time between checkpoints is this, and this again for each MiB of the last one.
inline constexpr DurationNs kCheckpointInterval = 10 * kSecond;
inline constexpr DurationNs kCheckpointTimeMax = 60 * kSecond;
inline constexpr DurationNs kRetryPause = 100 * kMillisecond;

// Of one task or memory.
inline constexpr size_t kTextBytesMax = 64u << 10;
inline constexpr size_t kSourceBytesMax = 4096;
inline constexpr size_t kTagsMax = 64;
inline constexpr size_t kTagBytesMax = 255;
inline constexpr size_t kLineBytesMax = 1u << 20;  // as JSON, even if every character is escaped
inline constexpr size_t kImportBytesMax = 2 * kStateBytesMax;

}  // namespace aspen::projection
