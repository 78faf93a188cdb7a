// Limits and timeouts of blobs. docs/blobs.md says what happens when each is reached.
#pragma once

#include <cstddef>
#include <cstdint>

#include "core/base/time.h"

namespace aspen::blob {

inline constexpr size_t kChunkBytes = 1u << 20;
inline constexpr size_t kChunksMax = 65'536;
inline constexpr uint64_t kBlobBytesMax = uint64_t{kChunkBytes} * kChunksMax;
inline constexpr size_t kCallBytesMax = 256u << 20;  // of one put, get, write or read
inline constexpr uint32_t kReplicasDefault = 3;
inline constexpr uint32_t kReplicasMax = 7;
inline constexpr size_t kPinsMax = 1024;  // of one blob

}  // namespace aspen::blob
