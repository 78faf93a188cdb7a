// Limits of named stores. docs/guides/stores.md says what happens when each is reached.
#pragma once

#include <cstddef>
#include <cstdint>

#include "core/base/time.h"

namespace aspen::stores {

inline constexpr size_t kStoresMax = 256;  // in one network
inline constexpr size_t kStoreNameBytesMax = 128;
inline constexpr uint32_t kStoreReplicasDefault = 3;
inline constexpr uint32_t kStoreReplicasMax = 7;

// From a commit's holds to the sweep that may end them, at least (pins.h). More blobs make it longer.
inline constexpr DurationNs kHoldTime = 30 * kSecond;

// Of one replica, which shares its member with many others.
inline constexpr size_t kStoreCacheBytes = 32u << 20;  // at the node's default; a sixteenth of its option
inline constexpr size_t kStoreLogBytesMax = 16u << 20;

}  // namespace aspen::stores
