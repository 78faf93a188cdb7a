// How late a thread's timers have recently fired. Timeouts and retries add it, so that a node that is short
// of CPU time does not blame its peers, or make more work.
//
// It rises by steps, so one long pause counts for little. It halves every kHalfLife.
//
// A timer that is kPauseMin late shows a pause of the process. Every node has a timer each second, so it
// notices each pause of 1.5 s.
//
// Thread safety: none.
#pragma once

#include <algorithm>
#include <optional>

#include "core/base/time.h"

namespace aspen::rt {

class Lateness {
 public:
  static constexpr DurationNs kIgnored = 10 * kMillisecond;
  static constexpr DurationNs kFirstStep = 50 * kMillisecond;
  static constexpr DurationNs kMax = 2 * kSecond;
  static constexpr DurationNs kHalfLife = kSecond;
  static constexpr DurationNs kPauseMin = 500 * kMillisecond;

  // `due` is the time of a turn's first timer.
  void note(TimeNs due, TimeNs now) {
    if (now - due <= kIgnored) return;
    if (now - due >= kPauseMin) resumed_at_ = now;
    // The time spent waiting for this turn is no sign of recovery.
    const DurationNs raised = std::min({now - due, (2 * at(due)) + kFirstStep, kMax});
    if (raised <= at(now)) return;
    peak_ = raised;
    peak_at_ = now;
  }

  DurationNs at(TimeNs now) const {
    const int64_t halvings = std::max<int64_t>((now - peak_at_) / kHalfLife, 0);
    return halvings < 16 ? peak_ >> halvings : 0;
  }

  // When the last pause ended.
  std::optional<TimeNs> resumed_at() const { return resumed_at_; }

 private:
  std::optional<TimeNs> resumed_at_;
  DurationNs peak_ = 0;
  TimeNs peak_at_ = 0;
};

}  // namespace aspen::rt
