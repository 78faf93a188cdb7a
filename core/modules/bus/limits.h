// Limits and timeouts of the event bus. docs/guides/event-bus.md says what happens when each is reached.
#pragma once

#include <cstddef>
#include <cstdint>

#include "core/base/time.h"

namespace aspen::bus {

inline constexpr size_t kNameBytesMax = 128;
inline constexpr uint32_t kShardsMax = 32;
inline constexpr size_t kBusesMax = 64;  // open handles of one node, and its memory buses
inline constexpr size_t kSubscriptionsMax = 1024;

inline constexpr size_t kEventBytesMax = 1'000'000;  // with its headers, it fits NATS's default max_payload
inline constexpr size_t kEventOverheadBytes = 64;    // added to each event in the limits below
inline constexpr size_t kEmitBytesMax = 16u << 20;
inline constexpr uint64_t kBufferBytesDefault = 16u << 20;
inline constexpr uint64_t kBufferBytesMax = 1u << 30;
inline constexpr uint64_t kMemoryBytesMax = 256u << 20;  // of one memory bus, divided among its shards

inline constexpr uint64_t kNumberMax = (uint64_t{1} << 53) - 1;  // exact in Lua and JavaScript
inline constexpr size_t kProducersMax = 4096;                    // that a shard remembers

// One request to a back end. It ends with the event that reaches the size.
inline constexpr size_t kPageEventsMax = 1000;
inline constexpr size_t kPageBytes = 1u << 20;

inline constexpr uint32_t kPollEventsDefault = 100;
inline constexpr uint32_t kPollEventsMax = 10'000;
inline constexpr size_t kScanBytes = 4u << 20;  // one poll stops after examining this much
inline constexpr size_t kFilterBytesMax = 16u << 10;
inline constexpr int kFilterDepthMax = 32;

inline constexpr DurationNs kConnectTimeout = 2 * kSecond;
inline constexpr DurationNs kReplyTimeout = 3 * kSecond;
inline constexpr DurationNs kAttemptTimeout = 15 * kSecond;
inline constexpr DurationNs kRetryDelayMin = 20 * kMillisecond;
inline constexpr DurationNs kRetryDelayMax = kSecond;
inline constexpr DurationNs kIdlePollDelayMax = 50 * kMillisecond;
// A subscription that has polled a broker in vain for this long waits for a change instead, and polls seldom.
inline constexpr DurationNs kIdleTime = 500 * kMillisecond;
inline constexpr DurationNs kIdleRecheckTime = 5 * kSecond;
inline constexpr DurationNs kChangeWaitTime = 500 * kMillisecond;  // of one Backend::await_change
inline constexpr DurationNs kDrainTime = 5 * kSecond;              // for buffered events, after a close

}  // namespace aspen::bus
