// Divides a table of limited size among tickets.
//
// A ticket may take another entry while it holds fewer than are free, so one ticket gets at most half of what
// the others leave. The last tenth is for tickets with `admin`, and the last twentieth for members' tickets.
// The state machine applies this rule to leases, so changing it needs a new cluster version.
#pragma once

#include <algorithm>
#include <map>
#include <vector>

#include "core/base/error.h"

namespace aspen {

// Whom an entry is counted against (crypto::Membership::share). Odd for a ticket with `admin`.
using Share = uint64_t;
inline constexpr Share kMembersShare = 0;  // limited only by the table's size

struct ShareUse {
  size_t held = 0;  // by the share
  size_t used = 0;  // by all
  size_t capacity = 0;
};

// The part of a table that is kept for tickets with more rights.
inline size_t reserved_from(Share share, size_t capacity) {
  return capacity / (share % 2 == 1 ? 20 : 10);
}

// Whether the share may take one more of `what` ("leases"). Errors: `refusal`.
Result<> check_share(Share share, const ShareUse& use, const char* what, Code refusal = Code::OVERLOADED);

// For crypto::Membership::share_prefixes.
inline bool under_any(const std::vector<std::string>& prefixes, std::string_view name) {
  return std::ranges::any_of(prefixes,
                             [name](const std::string& prefix) { return name.starts_with(prefix); });
}

class ShareCounts {
 public:
  void add(Share share, size_t count = 1);
  void remove(Share share, size_t count = 1);
  size_t held(Share share) const;
  size_t total() const { return total_; }
  ShareUse use(Share share, size_t capacity) const { return {held(share), total_, capacity}; }
  // The lowest share among those that hold most. Requires: total() > 0.
  Share largest() const;

 private:
  std::map<Share, size_t> held_;
  size_t total_ = 0;
};

}  // namespace aspen
