// The limits of actors. docs/guides/actors.md lists those that a user can meet.
#pragma once

#include "core/modules/daemon/limits.h"

namespace aspen::daemon {

// Exceeding these fails the call with LIMIT_EXCEEDED. Together they fit into one value of the store.
inline constexpr size_t kActorStateBytesMax = 1U << 20;
inline constexpr size_t kActorDataBytesMax = 1U << 20;     // of a call's arguments, and of its reply
inline constexpr size_t kActorPendingBytesMax = 1U << 20;  // of the timers and undelivered outputs
inline constexpr size_t kActorPendingMax = 1024;           // timers, and likewise outputs
inline constexpr size_t kActorChainMax = 32;               // nested calls

// Deduplication, per actor. Beyond these, the caller that wrote least recently is forgotten.
inline constexpr size_t kActorSessionsMax = 512;
inline constexpr size_t kActorReceiptsMax = 8192;
inline constexpr DurationNs kActorSessionTime = 600 * kSecond;
inline constexpr size_t kActorSessionsMin = 32;              // kept at any age, because clocks can jump
inline constexpr size_t kActorOldReplyBytesMax = 256;        // in a session that is kept beyond its time
inline constexpr size_t kActorRepliesBytesMax = 256U << 10;  // besides the latest; older ones lose their data

inline constexpr size_t kActorIdleSessionsBytesMax = 512;  // in its own row; the others are archived

// A caller resends a call for no longer than a deleted actor remembers it.
inline constexpr DurationNs kActorTombstoneTime = 3600 * kSecond;
inline constexpr DurationNs kActorKeyTime = 24 * 3600 * kSecond;  // for which an idempotency key is kept
inline constexpr size_t kActorKeyBytesMax = 255;

// A one-way call or a single timer that has waited this long for a host with its method becomes a dead
// letter.
inline constexpr DurationNs kActorMethodWaitTime = 3600 * kSecond;
inline constexpr DurationNs kActorMethodRecheckMax = 30 * kSecond;  // of a timer

// Of one kind: the one-way calls that have failed and are tried again. Further ones are dead letters at once.
inline constexpr size_t kActorRetriedMax = 65'536;
inline constexpr DurationNs kActorGaugePeriod = 10 * kSecond;

inline constexpr DurationNs kActorExpiryMin = kSecond;
inline constexpr DurationNs kActorExpirySteps = 8;  // a read is recorded once in this part of the idle time

// Of the calls with claims or dead letters that share a write. Beyond these, the next call waits for it.
inline constexpr size_t kActorRecordsMax = 256;
inline constexpr size_t kActorRecordsBytesMax = 2U << 20;

inline constexpr size_t kActorAuthorsMax = 8;  // of one timer or output

// Of one host. Callers wait while its calls take more, each counted with the overhead.
inline constexpr size_t kActorCallsBytesMax = 256U << 20;
inline constexpr size_t kActorCallOverheadBytes = 16U << 10;
inline constexpr size_t kActorRowsBytesMax = 32U << 20;  // that are being read or written
inline constexpr size_t kActorLoadBytesMin = 64U << 10;  // that a load counts
inline constexpr size_t kActorUnsentBytesMax = 32U
                                               << 20;  // of replies to one node; then its large calls wait

// Of one kind. Actors that alarms have woken and that are still busy; a quarter of them for outputs.
inline constexpr size_t kActorsWokenMax = 4096;
inline constexpr size_t kActorsParkedMax = 1U << 20;     // with waiting outputs; scans find the others
inline constexpr size_t kActorReceiverOutputsMax = 256;  // in flight to one receiver
inline constexpr size_t kActorTargetOutputsMax = 2048;   // and to all actors of one kind

// The program runs all calls of a batch, also after their deadlines. So a batch is short.
inline constexpr DurationNs kActorBatchTime = 20 * kMillisecond;
inline constexpr size_t kActorBatchGrowth = 4;    // the size of the first batch, and the factor to the next
inline constexpr size_t kActorMethodsMax = 1024;  // of one kind, whose costs are remembered

// An idle actor stays loaded for one to two times this, within the other two.
inline constexpr DurationNs kActorIdleTime = kSecond;
inline constexpr size_t kActorsKeptMax = 4096;
inline constexpr size_t kActorsKeptBytesMax = 64U << 20;

inline constexpr DurationNs kActorScanPeriod = 20 * kMillisecond;   // between reads of the alarms, at least
inline constexpr uint32_t kActorTimerAttempts = 8;                  // of a single timer whose method raises
inline constexpr DurationNs kActorTimerRetryDelay = kSecond;        // doubles
inline constexpr DurationNs kActorDeliveryTime = 5 * kSecond;       // for one attempt
inline constexpr DurationNs kActorProbeDelay = 50 * kMillisecond;   // until a nested call looks for a cycle
inline constexpr DurationNs kActorCancelDelay = 50 * kMillisecond;  // so that the timeout is reported first
inline constexpr DurationNs kActorRetireTime = 25 * kSecond;        // that a closing host waits for methods

}  // namespace aspen::daemon
