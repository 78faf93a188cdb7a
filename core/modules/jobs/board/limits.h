// The limits and defaults of jobs.
#pragma once

#include <cstddef>

#include "core/base/time.h"

namespace aspen::coord::board {

inline constexpr uint32_t kAttemptsDefault = 3;
inline constexpr DurationNs kBackoffDefault = kSecond;
inline constexpr DurationNs kBackoffMax = 300 * kSecond;  // where the doubling stops
inline constexpr DurationNs kRetentionDefault = kSecond * 3600 * 24;
inline constexpr DurationNs kFailedRetentionDefault = 14 * kRetentionDefault;

// Beyond these, INVALID_ARGUMENT or LIMIT_EXCEEDED.
inline constexpr size_t kPayloadBytesMax = 1U << 20;  // also of a batch, and of a step's value
inline constexpr size_t kBatchJobsMax = 1000;         // also a worker's concurrency
inline constexpr int64_t kPriorityMax = 100;          // and its negative is the lowest
inline constexpr size_t kTagsMax = 8;                 // that a job requires
inline constexpr size_t kWorkerTagsMax = 256;
inline constexpr size_t kLabelBytesMax = 255;
inline constexpr size_t kDependenciesMax = 500;
inline constexpr DurationNs kDurationMax = kSecond * 3600 * 24 * 3650;
inline constexpr DurationNs kIntervalMin = 100 * kMillisecond;
inline constexpr uint64_t kStepsMax = 10'000;
inline constexpr uint64_t kJobBytesMax = 64U << 20;      // of a workflow with its steps
inline constexpr uint64_t kMailsMax = 10'000;            // signals that a workflow has not received
inline constexpr size_t kContinuedBytesMax = 1'000'000;  // the payload of a workflow's new run

inline constexpr size_t kRunValuesMax = 100;             // that a workflow publishes, of 64 KiB each
inline constexpr size_t kValueNoteBytesMax = 64U << 10;  // that a binding stores with a step's value
inline constexpr size_t kWaitsShownMax = 64;             // of a workflow; with more, any mail wakes it

// Per kind. The first two grow with the capacity (grown_limit), for which a job counts as the third.
inline constexpr uint64_t kUnfinishedJobsMax = 10'000'000;
inline constexpr uint64_t kUnfinishedBytesMax = uint64_t{2} << 30;  // of payloads
inline constexpr uint64_t kStoredJobBytes = 512;                    // beside its data
inline constexpr size_t kLanesMax = 256;           // combinations of priority and tags among unfinished jobs
inline constexpr size_t kClaimsPerKindMax = 8192;  // a worker has up to two
inline constexpr uint64_t kSchedulesMax = 1000;
// Before cluster version 5 (retention.cc): beyond these, the finished jobs that would expire first are
// deleted early.
inline constexpr uint64_t kKeptJobsMax = 1'000'000;
inline constexpr uint64_t kKeptBytesMax = uint64_t{1} << 30;

inline constexpr size_t kInlineResultBytesMax = 64U << 10;  // a larger result is a blob
inline constexpr size_t kLogLinesMax = 1000;                // per job; older lines are deleted
inline constexpr size_t kTextBytesMax = 1024;               // a longer line, error or note is cut
inline constexpr size_t kTraceBytesMax = 16U << 10;         // the middle of a longer stack trace is left out
inline constexpr uint32_t kFailuresMax = 20;                // per job: those of so many of its last attempts
inline constexpr uint32_t kCatchUpTicksMax = 1000;
inline constexpr DurationNs kTickLateness = 60 * kSecond;  // a later tick counts as missed

}  // namespace aspen::coord::board
