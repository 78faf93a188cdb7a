// Limits and timeouts of RPC. docs/guides/rpc.md says what happens when each is reached.
#pragma once

#include <cstddef>

#include "core/base/time.h"

namespace aspen::rpc {

inline constexpr size_t kBodyBytesMax = 4u << 20;
inline constexpr size_t kOwnFrameBytesMin = 16u << 10;  // such a body is a stream frame of its own
inline constexpr size_t kJsonDepthMax = 256;
inline constexpr size_t kMethodsMax = 256;                // of one service
inline constexpr size_t kMethodListBytesMax = 16u << 10;  // their names, encoded
inline constexpr size_t kServicesMax = 1024;              // that one node serves
inline constexpr size_t kOpenStreamsMax = 16'384;         // streaming calls that one node has open

inline constexpr size_t kProvidersCalledMax = 1024;          // by one call_all()
inline constexpr DurationNs kCatalogWaitTime = kSecond;      // for it to learn of new providers
inline constexpr size_t kMessageBeforeStackBytesMax = 1024;  // the stack gets the rest of an error message

// Queued and running calls of one service on one node. Further calls are refused, and their callers retry.
inline constexpr size_t kServiceCallsMax = 4096;
inline constexpr size_t kServiceStreamsMax =
    40'960;  // beside those; one ticket's share is over kOpenStreamsMax
inline constexpr size_t kServiceBytesMax = 64u << 20;
inline constexpr size_t kRequestBatchMax = 64;
// A caller is told that its call is queued after one to two such periods.
inline constexpr DurationNs kQueuedNoticeTime = 10 * kMillisecond;

// Flow control of a streaming call. A part costs its size plus kPartOverheadBytes until it is read.
inline constexpr size_t kPartOverheadBytes = 1024;
inline constexpr size_t kWindowBytes = 1u << 20;          // from here on send() waits
inline constexpr size_t kWindowBytesMax = 11u << 20;      // on a fast, long path; leaves room for a part
inline constexpr size_t kUnreadBytesMax = 16u << 20;      // for a sender that does not wait for send()
inline constexpr size_t kServicePartBytesMax = 1u << 30;  // unread request parts of one service
// Once a caller has not read kCallerUnreadBytes of a provider's parts, each of its streams gets a small
// window.
inline constexpr size_t kCallerUnreadBytes = 64U << 20;
inline constexpr size_t kSmallWindowBytes = 64U << 10;
inline constexpr size_t kNodePartBytesMax = 1U << 30;  // unread reply parts of one node

inline constexpr size_t kCallKeyBytesMax = 1024;  // a sticky key or an idempotency key
inline constexpr size_t kAttemptsMax = 100;
inline constexpr DurationNs kBackoff = 50 * kMillisecond;  // bounds the first wait between attempts
inline constexpr DurationNs kBackoffMax = 2 * kSecond;
inline constexpr size_t kBreakersMax = 1024;  // the least recently used one is dropped
inline constexpr DurationNs kBreakerCooldown = 5 * kSecond;
inline constexpr size_t kReplyCacheBytesMax = 32u << 20;  // per node; a reply costs as much as a part
inline constexpr DurationNs kReplyCacheTime = 60 * kSecond;

// Frames for one peer that wait for space in the send buffer.
inline constexpr size_t kBacklogPauseBytes = 16u << 20;  // its calls with large replies are not started
inline constexpr size_t kExpectedBytesMax = 128u << 20;  // likewise, by the replies of all running calls
inline constexpr size_t kBacklogBytesMax = 1u << 30;     // further replies and parts fail their calls
inline constexpr size_t kSessionsPerPeerMax = 4;         // a caller needs three

inline constexpr DurationNs kRedialDelay = 200 * kMillisecond;

inline constexpr DurationNs kRetryDelayMin = 20 * kMillisecond;  // after every provider has refused
inline constexpr DurationNs kRetryDelayMax = 640 * kMillisecond;
inline constexpr DurationNs kThrottleTime = kSecond;        // after a full service's last refusal
inline constexpr DurationNs kCloseGraceTime = 5 * kSecond;  // for running calls of a closed service
inline constexpr DurationNs kExitGraceTime = 2 * kSecond;   // the same when it closes with its node
inline constexpr DurationNs kDrainMargin =
    100 * kMillisecond;  // by which calls end before a drain's deadline
inline constexpr DurationNs kGraceTimeMax = 3600 * kSecond;
inline constexpr DurationNs kGoodbyeTime = kSecond;  // for callers to confirm a shutdown, or to receive more

}  // namespace aspen::rpc
