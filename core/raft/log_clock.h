// The time that a leader stamps into entries.
//
// Stamps never decrease. After a wall clock is set back, or a leader with a slower clock takes over, they
// would stand still until it catches up, and so would every delay that a state machine measures with them.
// This clock goes on from the last stamp instead, slightly slower than real time, until the wall clock
// overtakes it. While an operator has it corrected, it goes at half speed. It never steps, so no delay ends
// early.
#pragma once

#include <algorithm>

#include "core/base/time.h"

namespace aspen::raft {

class LogClock {
 public:
  WallNs read(WallNs last_stamp, WallNs wall, TimeNs now, bool correcting = false) {
    if (correcting != correcting_ && stamp_ != 0) {
      stamp_ = running(now);
      seen_ = now;
    }
    correcting_ = correcting;
    if (stamp_ == 0 || last_stamp > running(now)) {
      stamp_ = last_stamp;
      seen_ = now;
    }
    return std::max(wall, running(now));
  }

 private:
  static constexpr DurationNs kSlowdown = 64;  // loses one part in so many
  static constexpr DurationNs kCorrectingSlowdown = 2;

  WallNs running(TimeNs now) const {
    return stamp_ + (now - seen_) - ((now - seen_) / (correcting_ ? kCorrectingSlowdown : kSlowdown));
  }

  WallNs stamp_ = 0;
  TimeNs seen_ = 0;
  bool correcting_ = false;
};

}  // namespace aspen::raft
