// Delays between attempts that double up to a limit. For loops that rt::retry does not fit.
//
//   for (Backoff backoff(10 * kMillisecond, kSecond); !connect();)
//     ASPEN_CO_CHECK(co_await cx.sleep(backoff.next()));
//
// Thread safety: none; a value.
#pragma once

#include <algorithm>
#include <utility>

#include "core/base/time.h"

namespace aspen::rt {

class Backoff {
 public:
  // first, 2 * first, 4 * first, ..., never more than `most`. Requires: neither is negative.
  constexpr Backoff(DurationNs first, DurationNs most)
      : first_(std::min(first, most)), most_(most), delay_(first_) {}
  // 0, then the same: the first retry is immediate, also after reset().
  static constexpr Backoff eager(DurationNs first, DurationNs most) {
    Backoff backoff(first, most);
    backoff.eager_ = true;
    backoff.reset();
    return backoff;
  }

  constexpr DurationNs next() {
    return std::exchange(delay_, delay_ > most_ / 2 ? most_ : std::max(2 * delay_, first_));
  }
  // What next() would return after `skipped` more calls.
  constexpr DurationNs peek(uint64_t skipped = 0) const {
    Backoff ahead = *this;
    for (skipped = std::min<uint64_t>(skipped, 64); skipped > 0; --skipped) ahead.next();
    return ahead.delay_;
  }
  constexpr void reset() { delay_ = eager_ ? 0 : first_; }

 private:
  DurationNs first_;
  DurationNs most_;
  DurationNs delay_;
  bool eager_ = false;
};

}  // namespace aspen::rt
