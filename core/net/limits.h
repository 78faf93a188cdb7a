// Limits of dialing and name resolution.
#pragma once

#include <cstddef>

#include "core/base/time.h"

namespace aspen::net {

// Handshakes, and names, in one dial to one peer. Further ones are ignored.
inline constexpr size_t kDialAddressesMax = 16;
// Concurrent name lookups of one endpoint; each has a thread.
inline constexpr size_t kLookupsMax = 64;
// Names whose last addresses are remembered.
inline constexpr size_t kResolvedNamesMax = 1024;
// The pause before a name is looked up again after a failure.
inline constexpr DurationNs kLookupRetryDelay = 250 * kMillisecond;

}  // namespace aspen::net
