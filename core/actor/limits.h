// The limits of in-process actors.
#pragma once

#include <cstddef>
#include <cstdint>

#include "core/base/time.h"

namespace aspen::limits {

// Actors: of one system, and what one of them can make the others hold.
inline constexpr size_t kActorsMax = 1'000'000;
inline constexpr size_t kActorMessageBytesMax = 4u << 20;
inline constexpr size_t kMailboxMessagesMax = 1024;  // more casts are refused
inline constexpr size_t kMailboxBytesMax = 16u << 20;
inline constexpr size_t kActorSignalsMax = 16'384;  // links, and what they sent that was not received
inline constexpr size_t kActorExitsQueuedMax = 16;  // exit() to one that traps and does not receive
inline constexpr size_t kActorNameBytesMax = 255;
inline constexpr DurationNs kActorsCloseGrace = 5 * kSecond;  // to shut down; then what is left is killed
inline constexpr size_t kSupervisorChildrenMax = 4096;
inline constexpr size_t kSupervisorRestartsMax = 10'000;  // that a supervisor may allow within its period

}  // namespace aspen::limits
