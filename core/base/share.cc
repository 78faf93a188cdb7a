#include "core/base/share.h"

#include <algorithm>

#include "core/base/assert.h"

namespace aspen {

Result<> check_share(Share share, const ShareUse& use, const char* what, Code refusal) {
  const size_t reserved = reserved_from(share, use.capacity);
  if (share == kMembersShare || use.held + use.used + reserved < use.capacity) return {};
  return fail(
      refusal,
      "the ticket has its full share of {}: {} of {}, with {} in use; release some, or use another ticket",
      what, use.held, use.capacity, use.used);
}

void ShareCounts::add(Share share, size_t count) {
  if (count > 0) held_[share] += count;
  total_ += count;
}

void ShareCounts::remove(Share share, size_t count) {
  ASPEN_ASSERT(count <= held(share));
  total_ -= count;
  size_t& left = held_[share];
  left -= count;
  if (left == 0) held_.erase(share);
}

size_t ShareCounts::held(Share share) const {
  const auto found = held_.find(share);
  return found == held_.end() ? 0 : found->second;
}

Share ShareCounts::largest() const {
  ASPEN_ASSERT(!held_.empty());
  return std::ranges::max_element(held_, {}, [](const auto& entry) { return entry.second; })->first;
}

}  // namespace aspen
