// What a process reads first after a pause of its own is old. The cancellations of those calls, and
// revocations of their callers, are still on their way. So no call starts for a moment.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/rt/executor.h"

namespace aspen::rpc {

class PauseGuard {
 public:
  explicit PauseGuard(rt::Executor& executor)
      : executor_(executor), timer_(executor, [this] { holds_until(); }) {}

  // Pauses are noticed from the first call on.
  TimeNs holds_until() {
    const TimeNs now = executor_.now();
    if (due_ && now < *due_) return holds_until_;
    if (due_ && now - *due_ >= kPauseMin) holds_until_ = now + kHoldTime;
    due_ = next_multiple(now, kLookPeriod);
    timer_.arm(*due_);
    return holds_until_;
  }

 private:
  static constexpr DurationNs kLookPeriod = 500 * kMillisecond;
  static constexpr DurationNs kPauseMin = kSecond;
  static constexpr DurationNs kHoldTime = 300 * kMillisecond;

  rt::Executor& executor_;
  std::optional<TimeNs> due_;
  TimeNs holds_until_ = 0;
  rt::Timer timer_;
};

}  // namespace aspen::rpc
