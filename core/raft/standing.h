// How this node's disk and clock compare with those of its peers. core/modules/fitness decides, and all
// groups of a journal follow.
#pragma once

#include <cstdlib>
#include <optional>

#include "core/rt/env.h"

namespace aspen::raft {

struct Standing {
  static constexpr DurationNs kClockTolerance = 500 * kMillisecond;

  // The node's own wall clock, unless a majority contradicts it.
  WallNs wall_now(rt::Env& env) const {
    const WallNs own = env.wall_now();
    if (!clock_offset) return own;
    const WallNs agreed = env.now() + *clock_offset;
    return std::abs(own - agreed) <= kClockTolerance ? own : agreed;
  }

  bool slow = false;
  TimeNs probation_ends = 0;               // until then placement gives it nothing to lead
  std::optional<DurationNs> clock_offset;  // of the agreed time from the monotonic clock
  bool correcting = false;                 // see LogClock
};

}  // namespace aspen::raft
