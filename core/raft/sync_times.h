// How long the journal's writes took, each with its sync: a histogram since the start, and the latest ones.
#pragma once

#include <array>
#include <cstddef>

#include "core/base/time.h"

namespace aspen::raft {

struct SyncTimes {
  static constexpr size_t kBuckets = 16;
  // The inclusive upper bound, from 0.25 ms to 4 s. The last bucket has none.
  static constexpr DurationNs bound(size_t bucket) { return (250 * kMicrosecond) << bucket; }

  void add(DurationNs time) {
    size_t bucket = 0;
    while (bucket + 1 < kBuckets && time > bound(bucket)) ++bucket;
    ++buckets[bucket];
    total += time;
    recent[count++ % recent.size()] = time;
  }

  uint64_t count = 0;
  DurationNs total = 0;
  std::array<uint64_t, kBuckets> buckets{};
  std::array<DurationNs, 64> recent{};
};

}  // namespace aspen::raft
