// How many calls one node has unanswered at one daemon.
//
// A daemon processes every event that it has logged, even if the caller has given up. So calls wait at their
// caller instead, and the window holds only what the daemon answers within about kCallQueueTime.
//
// Thread safety: none.
#pragma once

#include <algorithm>

#include "core/modules/daemon/limits.h"

namespace aspen::daemon {

class CallWindow {
 public:
  bool has_space() const { return open_ < limit_; }
  // How long a call takes that is sent now. It rises slowly, so that one pause counts little.
  DurationNs latency() const { return latency_; }

  void sent() { ++open_; }
  void lost() { --open_; }
  void answered(DurationNs took) {
    fastest_ = std::min(fastest_, took);
    latency_ = std::min(took, latency_ + kCallQueueTime / 4);
    if (took - fastest_ > kCallQueueTime) {
      limit_ = std::max(limit_ - 1, kCallWindowMin);
    } else if (2 * open_ >= limit_) {
      ++limit_;
    }
    --open_;
  }
  // The daemon has moved, perhaps further away.
  void forget_path() { fastest_ = kNever; }

 private:
  size_t open_ = 0;
  size_t limit_ = kCallWindowFirst;
  DurationNs fastest_ = kNever;
  DurationNs latency_ = 0;
};

}  // namespace aspen::daemon
