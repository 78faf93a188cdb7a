// For how long a follower has known of commits that it has not applied.
#pragma once

#include <vector>

#include "core/raft/types.h"

namespace aspen::raft {

class Lag {
 public:
  void committed(Index index, TimeNs now) {
    if (marks_.empty() || (now - marks_.back().at >= kMarkPeriod && index > marks_.back().index)) {
      if (marks_.size() == kMarksMax) marks_.erase(marks_.begin() + 1);
      marks_.push_back({index, now});
    }
  }
  void applied(Index index) {
    while (!marks_.empty() && marks_.front().index <= index) marks_.erase(marks_.begin());
  }
  DurationNs at(TimeNs now) const { return marks_.empty() ? 0 : now - marks_.front().at; }

 private:
  static constexpr DurationNs kMarkPeriod = 500 * kMillisecond;
  static constexpr size_t kMarksMax = 32;

  struct Mark {
    Index index;
    TimeNs at;
  };
  std::vector<Mark> marks_;
};

}  // namespace aspen::raft
