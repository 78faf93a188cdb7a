// Limits of channels. docs/guides/channels.md states them for users.
#pragma once

#include <cstddef>

#include "core/base/buggify.h"
#include "core/base/time.h"

namespace aspen::channel {

inline constexpr size_t kMessageBytesMax = 4u << 20;
// The sizes below count a message as its data, its channel name and this overhead.
inline constexpr size_t kMessageOverheadBytes = 128;
inline constexpr size_t kHeaderOverheadBytes = 64;
inline constexpr size_t kPublishBytesMax = 128u << 20;  // of one call
inline constexpr size_t kWaitingBytesMax = 1u << 30;    // of calls that wait for credit; then OVERLOADED

// Small messages share allocations of this size, so a queue can hold that much beyond its own at each end.
inline constexpr size_t kPayloadBlockBytes = 16u << 10;

// Unread messages of one subscription.
inline constexpr size_t kWindowBytes = 16u << 20;  // from one publisher; then that one gets no credit
inline constexpr size_t kCreditWindows = 4;        // from all publishers; then none gets credit
inline constexpr size_t kFrozenWindowsMax = 16;    // then a frozen subscription drops the oldest
inline constexpr size_t kInboxWindowsMax = 64;     // of kWindowBytes; then any subscription does

// A subscription that leaves messages unread for this long, or whose node does not answer, is frozen.
inline constexpr DurationNs kFreezeTime = 3 * kSecond;
// After that, a node that the mesh still holds alive is out of this one's reach, and not dead.
inline constexpr DurationNs kUnreachedTime = 2 * kSecond;
inline constexpr DurationNs kProgressInterval = 50 * kMillisecond;
inline constexpr DurationNs kRedialDelayMax = 500 * kMillisecond;

// One read. The engine cannot see a program work through a batch, so a default batch is sized to take
// kReadTime, and stays small enough for a reader that suddenly slows down.
inline constexpr DurationNs kReadTime = 100 * kMillisecond;
inline constexpr size_t kReadCountDefaultMax = 32;
inline constexpr size_t kReadCountMax = 4096;
inline constexpr size_t kReadBytes = 1u << 20;  // the message that reaches this is the last

inline constexpr size_t kFrameItemsMax = 1024;     // of each list in a frame
inline constexpr size_t kFrameBytes = 256u << 10;  // the message that reaches this is the last
inline constexpr size_t kStreamBytes = 2u << 20;   // in a stream's send buffer; then frames wait

// A publisher keeps a window of messages for a failed node, later only the newest, and at last nothing.
inline constexpr DurationNs kFailedWindowTime = 60 * kSecond;
inline constexpr DurationNs kFailedKeepTime = 3600 * kSecond;
inline constexpr size_t kFailedNodesMax = 256;
// A subscriber remembers its position for so many disconnected publishers.
inline constexpr size_t kAbsentPublishersMax = 4096;
inline size_t absent_publishers_max() {
  return lab_limit("channel-absent-publishers", kAbsentPublishersMax, 2);
}

// How long storeless nodes get to find a member again after it restarted.
inline constexpr DurationNs kRejoinTime = 3 * kSecond;
// How long a publisher waits for the members after a pause of its process.
inline constexpr DurationNs kCatchUpTime = 500 * kMillisecond;
// A withdrawn subscription's last receipt is awaited for this long.
inline constexpr DurationNs kCloseTime = kSecond;
// How long a drain waits for publishers that do not answer.
inline constexpr DurationNs kDrainTime = 5 * kSecond;
// The lossy class sends its newest message again if that stays unacknowledged.
inline constexpr DurationNs kTailRepairTime = 200 * kMillisecond;

// Reliable queue groups.
inline constexpr size_t kUnhandledBytesMax = 256u << 20;          // kept for one member
inline constexpr size_t kOrphanBytesMax = 64u << 20;              // kept while groups have no member
inline constexpr uint32_t kAttemptsDefault = 5;                   // of a message at one member
inline constexpr DurationNs kRetryDelayMin = 500 * kMillisecond;  // doubles with each attempt
inline constexpr DurationNs kRetryDelayMax = 30 * kSecond;

// Policies.
inline constexpr size_t kPoliciesMax = 256;
inline constexpr size_t kConditionTagsMax = 16;
inline constexpr DurationNs kPolicyQuorumTime = 300 * kMillisecond;  // then any replica is read
inline constexpr DurationNs kPolicyReadTime = 3 * kSecond;           // then the node keeps its copy

// Retained messages.
inline constexpr size_t kRetainMax = 10'000;       // of one channel
inline constexpr size_t kRetainedMibDefault = 64;  // of one policy
inline constexpr size_t kCutChannelsMax = 65'536;  // further ones are counted under their policy's pattern
inline constexpr size_t kHistoryBytesMax = 12u << 20;      // for a late joiner that takes no pages
inline constexpr DurationNs kHistoryTime = 120 * kSecond;  // for sending all pages of one answer
inline constexpr DurationNs kCopyWaitTime = 5 * kSecond;   // that a starting member waits for its own copy
inline constexpr DurationNs kHandOverTime = 15 * kSecond;  // that a closing member waits for another's copy
inline constexpr size_t kHistoryCallsMax = 128;            // at one member; further callers retry
inline constexpr size_t kHistoryCallsPerNodeMax = 16;

// Typed streams.
inline constexpr size_t kProducersMax = 4096;
inline constexpr size_t kDeltaBytesMax = 32u << 20;  // since a producer's snapshot
inline constexpr DurationNs kEgressBurstTime = 100 * kMillisecond;
inline constexpr size_t kValueDepthMax = 128;

// Outputs of daemons.
inline constexpr size_t kCauseBytesMax = 1024;
inline constexpr size_t kStampsMax = 16'384;  // a subscription remembers at least so many recent daemons
inline constexpr size_t kRecentOutputsMax = 65'536;  // and a member of a queue group so many outputs
// Of one daemon's Debts. Beyond the first two, its next host repeats more.
inline constexpr size_t kDebtsMax = 8192;
inline constexpr size_t kOwedRunsMax = 65'536;
inline constexpr size_t kCreditorsMax = 512;          // half are reserved for reliable ones
inline constexpr size_t kUnknownBytesMax = 4u << 20;  // kept for a subscription that the mesh does not show

}  // namespace aspen::channel
