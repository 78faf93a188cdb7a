// Limits and timing of revocation. docs/operating/tickets.md explains them to users.
#pragma once

#include <cstddef>

#include "core/base/time.h"

namespace aspen::revocation {

inline constexpr size_t kEntriesMax = 10'000;     // further revocations fail with LIMIT_EXCEEDED
inline constexpr size_t kInheritedMax = 5'000;    // of those, the newest tickets that a restore keeps
inline constexpr size_t kStreamsPerPeerMax = 16;  // further requests are reset with OVERLOADED
inline constexpr size_t kWarningBytesMax = 1024;
inline constexpr size_t kBelongingsMax = 1000;  // that each module lists

inline constexpr DurationNs kTickPeriod = 100 * kMillisecond;
inline constexpr DurationNs kRepairPeriod = 500 * kMillisecond;  // between exchanges with a peer that differs
inline constexpr DurationNs kPeerTime = kSecond;                 // for a connection, or a confirmation
inline constexpr DurationNs kRequestTime = 5 * kSecond;          // for one attempt at any other request
inline constexpr DurationNs kTicketFilePeriod = kSecond;  // between reads, while the node's ticket has an end
inline constexpr DurationNs kReplaceTime = 2 * kSecond;   // for a member to connect with another ticket

// A member's word that this node is revoked counts if no other member is connected between these two times
// after it.
inline constexpr DurationNs kRefusalGrace = 300 * kMillisecond;
inline constexpr DurationNs kRefusalTime = 5 * kSecond;

}  // namespace aspen::revocation
