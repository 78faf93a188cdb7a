// Turns the setting `retry_for` of a queue or a job kind into a number of attempts. So the time in which no
// worker runs does not count.
#pragma once

#include <algorithm>

#include "core/base/time.h"

namespace aspen::coord {

inline constexpr DurationNs kRetryBackoffMin = kMillisecond;  // a shorter one counts as this

// The attempts whose back-offs add up to `time`. They double from `backoff` to `backoff_max`.
constexpr uint32_t attempts_within(DurationNs time, DurationNs backoff, DurationNs backoff_max) {
  uint32_t attempts = 1;
  for (backoff = std::max(backoff, kRetryBackoffMin); time > 0 && backoff < backoff_max; ++attempts) {
    time -= backoff;
    backoff = std::min(2 * backoff, backoff_max);
  }
  return time > 0 ? attempts + static_cast<uint32_t>((time + backoff - 1) / backoff) : attempts;
}

}  // namespace aspen::coord
