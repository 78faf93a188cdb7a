#include "core/rt/watchdog.h"

#include <utility>

#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/rt/limits.h"

namespace aspen::rt {

void Watchdog::report(const char* what, DurationNs took) noexcept {
  if (on_slow_step) on_slow_step(what, took);
  const bool long_one = took >= 10 * limits::kSlowStep;  // which others may notice
  if (begin_ < log_again_ && !long_one && !ASPEN_MUTANT("rt-watchdog-floods")) {
    ++not_logged_;
    return;
  }
  log_again_ = begin_ + limits::kSlowStepLogInterval;
  ++lines_logged_;
  log(long_one ? LogLevel::warn : LogLevel::info,
      "a step of {} held the engine up for {} ms; at most {} is healthy ({} more since the last line)", what,
      took / kMillisecond, limits::kSlowStep / kMillisecond, std::exchange(not_logged_, 0));
}

}  // namespace aspen::rt
