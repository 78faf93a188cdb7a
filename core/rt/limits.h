// The limits of the task runtime.
#pragma once

#include <cstddef>
#include <cstdint>

#include "core/base/time.h"

namespace aspen::limits {

// The kernel.
inline constexpr size_t kCancelStreakMax = 16;  // steps of cancel work in a row while other work waits
inline constexpr size_t kFramesKept = 128;      // by a thread, free, of each size (rt/frame_cache.h)
// The kernel. What may live in one region; more is refused OVERLOADED.
inline constexpr size_t kRegionTasksMax = 1u << 20;
inline constexpr size_t kRegionChildrenMax = 1u << 16;
inline constexpr size_t kRegionObligationsMax = 1u << 20;
inline constexpr size_t kMaskDepthMax = 64;
inline constexpr size_t kCancelCausesMax = 8;  // a reason and what is behind it
// What a cancelled task has for its cleanup before its masks end, by how urgent the cancel is; then the time
// until it is reported as stuck.
inline constexpr DurationNs kCleanupRequestTime = 30 * kSecond;
inline constexpr DurationNs kCleanupFailureTime = 20 * kSecond;
inline constexpr DurationNs kCleanupShutdownTime = 10 * kSecond;
inline constexpr uint64_t kCleanupPolls = 100'000;
inline constexpr DurationNs kCleanupGrace = 1 * kSecond;
inline constexpr DurationNs kSlowStep = 10 * kMillisecond;  // a longer one is reported
inline constexpr DurationNs kSlowStepLogInterval = kSecond;
inline constexpr size_t kBlockingThreadsMax = 8;
inline constexpr size_t kBlockingQueueMax = 1024;
inline constexpr DurationNs kBlockingIdle = 10 * kSecond;
inline constexpr size_t kWaitersMax =
    65'536;  // tasks that wait for the same lock or channel; more are refused
// Unless who calls says otherwise: attempts of a retry, items between two stages of a pipeline.
inline constexpr size_t kRetryAttempts = 5;
inline constexpr size_t kPipelineItems = 16;

}  // namespace aspen::limits
