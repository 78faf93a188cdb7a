#include "layers/fuse/space.hpp"

#include <numeric>

namespace layers::fuse {
namespace {

constexpr size_t kBlobCopies = 3;

}  // namespace

// A disk with more than its share holds one copy of everything, and the others hold the rest.
uint64_t usable_bytes(std::vector<uint64_t> disks, size_t copies) {
  std::ranges::sort(disks);
  for (copies = std::min(copies, disks.size()); copies != 0; --copies, disks.pop_back()) {
    const uint64_t share = std::accumulate(disks.begin(), disks.end(), uint64_t{0}) / copies;
    if (disks.back() <= share) return share;
  }
  return 0;
}

Space SpaceMeter::disks() {
  const std::lock_guard lock(mutex_);
  if (Clock::now() < valid_until_) return disks_;
  std::map<std::string, uint64_t> capacity, used;
  for (const aspen::MetricSample& sample : store_.wait(
           store_.node.store("").metrics_samples({.timeout = store_.options().timeout, .of = "members"}))) {
    if (sample.name == "blobs_capacity_bytes") capacity[sample.node] = sample.value;
    if (sample.name == "blobs_used_bytes") used[sample.node] = sample.value;
  }
  if (capacity.empty()) throw Errno(EIO, "no member has reported its free space; see `aspen health`");
  std::vector<uint64_t> sizes, left;
  for (const auto& [member, bytes] : capacity) {
    sizes.push_back(bytes);
    left.push_back(bytes - std::min(bytes, used[member]));
  }
  const size_t copies = with_blobs_ ? kBlobCopies : sizes.size();
  const uint64_t free = usable_bytes(left, copies);
  valid_until_ = Clock::now() + 1s;
  return disks_ = {usable_bytes(sizes, copies), free, free};
}

void SpaceMeter::limit(Space& space, const aspen::Quota& quota, bool counts_blobs) const {
  if (quota.bytes_max == 0 || !prefix_.starts_with(quota.prefix)) return;
  uint64_t used = 0;
  for (const auto& kind : quota.use) used += kind.second;
  const uint64_t left = quota.bytes_max - std::min(quota.bytes_max, std::max(used, quota.bytes));
  if (left < space.free_bytes) space.size_bytes = quota.bytes_max, space.free_bytes = left;
  if (counts_blobs) space.free_blob_bytes = std::min(space.free_blob_bytes, left);
}

Space SpaceMeter::measure() {
  Space space = disks();
  const bool named = !store_.node.store_name().empty();
  for (const aspen::Quota& quota : store_.wait(store_.node.quota_list(store_.options())))
    limit(space, quota, !named && !quota.use.empty());
  if (!named || !with_blobs_) return space;
  // A named store's blobs count against the default store's quotas, which its ticket may be unable to read.
  try {
    for (const aspen::Quota& quota : store_.wait(store_.node.store("").quota_list(store_.options()))) {
      if (!quota.use.empty()) limit(space, quota, true);
    }
  } catch (const aspen::Error& error) {
    if (error.code != aspen::Code::kPermissionDenied) throw;
  }
  return space;
}

}  // namespace layers::fuse
