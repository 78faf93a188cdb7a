// The limits of daemons. docs/guides/daemons.md lists those that a user can meet.
#pragma once

#include <cstddef>

#include "core/base/time.h"

namespace aspen::daemon {

// Exceeding these is LIMIT_EXCEEDED.
inline constexpr size_t kEventBytesMax = 4U << 20;  // also of a reply
inline constexpr size_t kStateBytesMax = 1U << 30;  // unless `daemon_state_mib` is set
inline constexpr uint64_t kStoredStateBytesMax = uint64_t{1} << 40U;
inline constexpr size_t kSubscriptionsMax = 64;  // of one daemon
inline constexpr size_t kKindsMax = 256;         // of one host
inline constexpr size_t kInstancesMax =
    10'000;  // of one host, unless `host_daemons` is set; one lease holds so many

inline constexpr size_t kKindNamesMax = 32;  // prefixes of one registration
inline constexpr size_t kCompatibleVersionsMax = 64;

// Of one host, divided among the daemons' authors. The first counts unprocessed events and undelivered
// outputs; beyond its share a daemon can still hold kDaemonBufferBytes.
inline constexpr size_t kHostBufferBytes = 1U << 30;
inline constexpr size_t kDaemonBufferBytes = 64U << 10;
inline constexpr size_t kSubscriptionOverheadBytes = 32;  // with its pattern, of mesh::kOffersBytesMax

// What one event can ask for, and the timers of one daemon. Exceeding these fails the event.
inline constexpr size_t kEffectsMax = 1024;
inline constexpr size_t kEffectsBytesMax = 8U << 20;
inline constexpr size_t kTimersMax = 1024;
inline constexpr size_t kTimerBytesMax = 16U << 10;
inline constexpr DurationNs kTimerPeriodMin = 10 * kMillisecond;
inline constexpr DurationNs kTimerDelayMax = kSecond * 86'400 * 3650;
inline constexpr DurationNs kTimerRecheckPeriod = 10 * kSecond;  // in case the wall clock jumps

// Undelivered outputs at which a daemon takes events only from daemons; at twice this, from nobody.
inline constexpr size_t kOutputBytesMax = 32U << 20;
inline constexpr size_t kChainsMax = 1024;  // of one daemon; the least recently used one starts again
inline constexpr size_t kCauseBytesMax = 1024;
inline constexpr DurationNs kDeliveredDelay = kSecond;         // until a delivery is recorded
inline constexpr DurationNs kExitFlushTime = 5 * kSecond;      // that an exit waits for outputs
inline constexpr DurationNs kLeftOutputsTime = 120 * kSecond;  // that those of a stopped daemon are tried
inline constexpr DurationNs kLookaheadTime = kSecond;          // of work, that a closing host has to wait for
inline constexpr int64_t kLookaheadEventsFirst = 16;
inline constexpr DurationNs kCloseFlushTime = 100 * kMillisecond;  // that a close waits for outputs

// Signed daemons.
inline constexpr size_t kSealDepthMax = 5;  // a cause with the longest names has room for this path
inline constexpr size_t kSealedOutputsMax = size_t{1} << kSealDepthMax;  // under one signature
inline constexpr size_t kAssignmentsMax = 1024;           // of one daemon; the oldest is deleted
inline constexpr size_t kVerifiedOutputsMax = 1'000'000;  // in one call
inline constexpr DurationNs kAttestTimeMin = kSecond;     // that a host waits for one member; doubles
inline constexpr DurationNs kAttestTimeMax = 8 * kSecond;

// Events that crash their daemon.
inline constexpr uint32_t kAttemptsMax = 100;
inline constexpr uint32_t kHostDeathsDefault = 4;
inline constexpr DurationNs kProbeTimeMax = 10 * kSecond;  // that a suspect has the host to itself
inline constexpr DurationNs kProbeGraceTime = kSecond;     // the same once another daemon wants to restart
inline constexpr DurationNs kProbationTime =
    10 * kSecond;  // that a restarted volatile daemon logs its events

// The quarantine. Only quotas and the disk limit its size.
inline constexpr size_t kQuarantineEventsMax = 256;   // in one write or page
inline constexpr size_t kFailedBytesMax = 32U << 20;  // on their way there; then the daemon takes no events
inline constexpr size_t kSettledQueuesMax = 1024;     // in a Tally; further outputs wait

// Replays and changed code.
inline constexpr DurationNs kOutcomeDelay = 10 * kMillisecond;  // until one that nothing waits for is stored
inline constexpr size_t kOutcomeRowBytes = 256U << 10;
inline constexpr size_t kPausedStateBytesMax = 16U << 20;    // a drain moves more of it without a pause
inline constexpr DurationNs kVersionWaitTime = 3 * kSecond;  // that hosts leave a daemon to its own version
inline constexpr DurationNs kStuckTime = 5 * kSecond;        // in one callback
inline constexpr DurationNs kReplayWaitTime = 300 * kMillisecond;  // until a replay's call looks for a cycle
inline constexpr size_t kReplayCycleMax = 16;

// A host on which a daemon failed to start comes last for the kind; the time doubles.
inline constexpr DurationNs kAvoidTimeMin = 30 * kSecond;
inline constexpr DurationNs kAvoidTimeMax = 600 * kSecond;

// From one node to one daemon. Events beyond the window wait in the outbox; a full outbox is OVERLOADED.
inline constexpr size_t kWindowEvents = 1024;
inline constexpr size_t kWindowBytes = 8U << 20;
inline constexpr size_t kRetryWindowBytes = 64U
                                            << 10;  // after a refusal; it doubles with each round of replies
inline constexpr size_t kCallWindowFirst = 16;      // unanswered calls; see call_window.h
inline constexpr size_t kCallWindowMin = 1;
inline constexpr DurationNs kCallQueueTime = 100 * kMillisecond;
inline constexpr size_t kOutboxBytesMax = 256U << 20;
inline constexpr DurationNs kSenderIdleTime = 30 * kSecond;  // then its session ends

// Events that a daemon has accepted and not processed. Beyond this, senders retry and subscriptions slow
// down.
inline constexpr size_t kBacklogEventsMax = 4096;
inline constexpr size_t kBacklogBytesMax = 32U << 20;
inline constexpr size_t kBacklogExtraEvents = 64;  // beyond a full mailbox, one for each further ticket
inline constexpr size_t kFeedBacklogEvents = 512;
inline constexpr size_t kFeedBufferBytesMax = 32U << 20;  // received before an instance serves

// Deduplication, per daemon. The least recently used sender and the oldest reply are evicted.
inline constexpr size_t kSendersMax = 4096;
inline constexpr size_t kUnseenSendersMax = 65'536;  // evicted daemons that the host's ticket cannot look up
inline constexpr size_t kRepliesBytesMax = 32U << 20;
inline constexpr size_t kItemOverheadBytes = 256;  // counted for each event or reply
inline constexpr size_t kHeaderOverheadBytes = 64;

// Storage. A batch ends with the event that reaches kBatchBytes.
inline constexpr size_t kBatchBytes = 1U << 20;
inline constexpr size_t kChunkBytes = 1U << 20;
inline constexpr size_t kStateChunkBytes = 256U << 10;  // small, so that other writes wait little behind one
inline constexpr size_t kSnapshotBufferBytes = 128U
                                               << 20;  // that a streamed snapshot runs ahead of the store
inline constexpr size_t kPageRows = 256;

// Of the checkpoints and logs that a host reads at once. One daemon counts for at most a quarter.
inline constexpr size_t kRestoringBytesMax = 64U << 20;

// A checkpoint is due when the log since the last one reaches any of these.
inline constexpr size_t kCheckpointEvents = 1000;
inline constexpr size_t kCheckpointBytes = 8U << 20;
inline constexpr DurationNs kCheckpointWorkTime = kSecond;
inline constexpr DurationNs kVolatileCheckpointInterval = 5 * kSecond;

// The log since the last checkpoint at which a daemon takes no events; the second while snapshots fail.
inline constexpr size_t kLogBytesMax = 1U << 30;
inline constexpr size_t kFailingLogBytesMax = 32U << 20;

// A new leader of the store restarts every lease, so failover can take an election plus kLeaseTtl.
inline constexpr DurationNs kLeaseTtl = 4 * kSecond;
inline constexpr DurationNs kRestoreTimeMax = 30 * kSecond;   // unless `daemon_restore_seconds` is set
inline constexpr DurationNs kControlTimeMax = 600 * kSecond;  // for a spawn or a migration
inline constexpr DurationNs kRestartDelayMin = 2 * kSecond;   // after a failed start on this host; doubles
inline constexpr DurationNs kRestartDelayMax = 30 * kSecond;
inline constexpr DurationNs kRecheckPeriod = 500 * kMillisecond;  // of a record, while a peer is silent
inline constexpr DurationNs kFollowPeriod = 50 * kMillisecond;    // of a follower with unconfirmed inputs
inline constexpr DurationNs kRetryDelayMin = 2 * kMillisecond;
inline constexpr DurationNs kRetryDelayMax = 200 * kMillisecond;

inline constexpr size_t kControlRequestsMax = 1024;  // that a host runs at once; more are retried
inline constexpr size_t kLinkQueueBytesMax = 256U
                                             << 20;  // unsent on one stream; then large messages are retried
inline constexpr size_t kWorkBatchItems = 256;
inline constexpr size_t kReasonBytesMax = 4096;

}  // namespace aspen::daemon
