// How many calls one node has unanswered at one daemon.
//
// A daemon processes every event that it has logged, even if the caller has given up. So calls wait at their
// caller instead, and the window holds only what the daemon answers within about kCallQueueTime.
//
// With many callers, even one call each is too many. So after a reply that came too late, waiting calls also
// leave with pauses between them. Many daemons on one thread are the host's concern: see WorkQueue::delay().
//
// Thread safety: none.
#pragma once

#include <algorithm>

#include "core/modules/daemon/limits.h"

namespace aspen::daemon {

class CallWindow {
 public:
  bool has_space() const { return open_ < limit_ && abandoned_ == 0; }
  // After a reply, if further calls wait.
  DurationNs pause() const { return pause_; }
  // How long a call takes that is sent now. It rises slowly, so that one pause counts little.
  DurationNs latency() const { return latency_; }

  void sent() { ++open_; }
  void abandon() { ++abandoned_; }
  // For every call that was sent, after answered() if it has a reply.
  void ended(bool abandoned) {
    --open_;
    abandoned_ -= abandoned ? 1 : 0;
  }
  void answered(DurationNs took, bool abandoned) {
    fastest_ = std::min(fastest_, took);
    latency_ = abandoned ? took : std::min(took, latency_ + (kCallQueueTime / 4));
    if (abandoned) {
      limit_ = 1;
      pause_ = std::min(pause_ + std::min(took / 4, kPauseStepMax), kPauseMax);
    } else if (pause_ > 0) {
      pause_ = took < pause_ / 32 || pause_ < kMillisecond ? 0 : pause_ / 4 * 3;
    } else if (took - fastest_ > kCallQueueTime) {
      limit_ = std::max(limit_ - 1, kCallWindowMin);
    } else if (2 * open_ >= limit_) {
      ++limit_;
    }
  }
  // The host had no time for a call. Those behind it on the stream are sent again, so keep them few.
  void refused() { limit_ = kCallWindowMin; }
  // The daemon has moved, perhaps further away.
  void forget_path() { fastest_ = kNever; }

 private:
  static constexpr DurationNs kPauseStepMax = 250 * kMillisecond;
  static constexpr DurationNs kPauseMax = kSecond;

  size_t open_ = 0;
  size_t abandoned_ = 0;
  DurationNs pause_ = 0;
  size_t limit_ = kCallWindowFirst;
  DurationNs fastest_ = kNever;
  DurationNs latency_ = 0;
};

}  // namespace aspen::daemon
