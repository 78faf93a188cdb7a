// What `df` shows: the space on the members' disks, or a quota if that leaves less.
//
// Thread safety: full.
#pragma once

#include "layers/fuse/store.hpp"

namespace layers::fuse {

struct Space {
  uint64_t size_bytes{}, free_bytes{};
  uint64_t free_blob_bytes{};  // ignores the quotas that count only keys
};

// How much data fits on these disks, if each part needs `copies` different ones.
uint64_t usable_bytes(std::vector<uint64_t> disks, size_t copies);

class SpaceMeter {
 public:
  // Without `with_blobs` there are only keys, of which each member has a copy.
  SpaceMeter(Store& store, std::string prefix, bool with_blobs)
      : store_(store), prefix_(std::move(prefix)), with_blobs_(with_blobs) {}

  Space measure();

 private:
  Space disks();
  void limit(Space& space, const aspen::Quota& quota, bool counts_blobs) const;

  Store& store_;
  const std::string prefix_;
  const bool with_blobs_;
  std::mutex mutex_;
  Space disks_;
  Clock::time_point valid_until_{};
};

}  // namespace layers::fuse
