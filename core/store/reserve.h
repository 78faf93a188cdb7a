// The budget of a disk: the store's reserve comes first, and all else that grows stops before it.
//
// The store is where a deletion is recorded, so nothing can be freed once it stops. Its needs scale with the
// size of a layer, which is what it writes at a time. disk_space.h measures them while the store runs.
#pragma once

#include <algorithm>
#include <cstdint>

namespace aspen::store {

// A layer is this share of the disk, or RocksOptions::memtable_bytes if that is less.
constexpr uint64_t layer_share(uint64_t disk_bytes) {
  return std::max<uint64_t>(4u << 20, disk_bytes / 128);
}
inline constexpr uint64_t kLayerBytesDefault = 64u << 20;  // of memtable_bytes

// In layers.
inline constexpr uint64_t kLayersOfFirstLevel = 4;
// What is on its way when the store takes no more data, and what its log, on the same disk, may grow by.
inline constexpr uint64_t kLayersUnderWay = 12;
inline constexpr uint64_t kLayersToResume = 2;                      // more, before it takes data again
inline constexpr uint64_t kLayersMerged = 2 * kLayersOfFirstLevel;  // the first level, and as many new ones
inline constexpr uint64_t kLayersUnwritten = 2;

// The free space with which the store takes data, whatever its size, while its merges keep up.
constexpr uint64_t reserve_bytes(uint64_t disk_bytes) {
  return (kLayersUnderWay + kLayersToResume + kLayersMerged + kLayersUnwritten) *
         std::min(kLayerBytesDefault, layer_share(disk_bytes));
}

}  // namespace aspen::store
