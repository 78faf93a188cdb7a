// Limits how often one peer may fail the hello: a burst, then one attempt per period.
//
// A peer is a socket address or a key, never a whole host, which honest peers may share. A failure is counted
// only after TLS has proven both, so nobody can spend another's allowance.
//
// Thread safety: none.
#pragma once

#include <algorithm>
#include <map>
#include <string>

#include "core/base/time.h"

namespace aspen::net {

class FailedAttempts {
 public:
  static constexpr int kBurst = 10;
  static constexpr DurationNs kPeriod = 500 * kMillisecond;
  static constexpr size_t kPeersMax = 4096;  // beyond it, the peer with the least debt is forgotten

  bool allows(const std::string& peer, TimeNs now) const {
    const auto found = paid_at_.find(peer);
    return found == paid_at_.end() || found->second - now <= (kBurst - 1) * kPeriod;
  }
  void add(const std::string& peer, TimeNs now) {
    TimeNs& paid_at = paid_at_[peer];
    paid_at = std::clamp(paid_at, now, now + (kBurst - 1) * kPeriod) + kPeriod;
    if (paid_at_.size() <= kPeersMax) return;
    paid_at_.erase(std::ranges::min_element(paid_at_, {}, [](const auto& one) { return one.second; }));
  }
  size_t size() const { return paid_at_.size(); }

 private:
  std::map<std::string, TimeNs> paid_at_;  // when the peer has its whole burst again
};

}  // namespace aspen::net
