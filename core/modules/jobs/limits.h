// The limits of one node's use of jobs. core/modules/jobs/board/limits.h has those of the cluster.
#pragma once

#include <cstddef>

#include "core/base/time.h"

namespace aspen::jobs {

inline constexpr size_t kWorkersMax = 1024;            // beyond it, LIMIT_EXCEEDED
inline constexpr size_t kKindsInUseMax = 8192;         // beyond it, OVERLOADED
inline constexpr size_t kUnsentMax = 100'000;          // operations per kind; beyond it, OVERLOADED
inline constexpr size_t kResultWaitsMax = 2048;        // at the leader; further ones take turns
inline constexpr size_t kHooksMax = 256;               // of the cluster
inline constexpr uint32_t kPageRows = 200;             // of a list
inline constexpr uint32_t kOrderedRowsDefault = 1000;  // of a list with an order
inline constexpr uint32_t kOrderedRowsMax = 10'000;    // beyond it, LIMIT_EXCEEDED
inline constexpr DurationNs kPurgeTimeDefault = 600 * kSecond;
inline constexpr DurationNs kHandBackTime = 5 * kSecond;   // how long a stopping worker waits for the cluster
inline constexpr DurationNs kBlobMargin = 3600 * kSecond;  // by which a result's pin outlasts its job
inline constexpr uint32_t kPreviewTicksMax = 1000;
inline constexpr DurationNs kRetryPause = 200 * kMillisecond;
inline constexpr DurationNs kDivergedPause = 60 * kSecond;  // until a paused workflow tries the code again
inline constexpr size_t kPauseErrorBytesMax = 700;          // of the error in its reason, before the remedy
inline constexpr DurationNs kUpgradePause = 10 * kSecond;   // until it asks an older cluster again
inline constexpr DurationNs kBranchTime = kSecond;          // for a parallel branch to replay its next step
inline constexpr DurationNs kDeadlockTime = kSecond;  // between the checks of a handler that waits for a job
inline constexpr DurationNs kHolderRecheckTime = kSecond;  // of a submitter whose active id an ending job has
// Of ordered runs.
inline constexpr DurationNs kStepGrace =
    5 * kSecond;  // for a step that was cancelled, or that a timeout left behind
inline constexpr DurationNs kRevokedProbePeriod =
    kSecond;  // between the checks whether a revoked attempt is over
inline constexpr DurationNs kRunCallTime = 60 * kSecond;    // of one try of a call to an actor
inline constexpr DurationNs kRunCallPause = 2 * kSecond;    // until the next
inline constexpr DurationNs kStrayTimeMax = 300 * kSecond;  // a replay waits for twice a stray's time
inline constexpr size_t kLingerEntriesMin = 64;             // a blocked run with a longer log stays in memory
inline constexpr DurationNs kLingerPerEntry = kMillisecond / 2;
inline constexpr DurationNs kLingerMax = 5 * kSecond;
inline constexpr size_t kUnjoinedMax =
    2000;  // outcomes of children that a new run keeps, besides those that it names
inline constexpr size_t kUnjoinedBytesMax = 16U << 20;
inline constexpr size_t kRunWarningsMax = 8;  // per attempt
inline constexpr size_t kParkedKnownMax =
    4096;  // of a worker's latest attempts, which a late stray can pause
// Where the pause stops doubling while a quota refuses. Each refusal costs a log entry.
inline constexpr DurationNs kQuotaPauseMax = 2 * kSecond;

}  // namespace aspen::jobs
