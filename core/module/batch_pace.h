// How many calls a program gets at once.
//
// A program with an event loop runs a whole batch before it hears that a caller has given up. So a batch ends
// before a call that would wait in the program for much of its remaining time. That wait is estimated from
// how soon the program has come back for more.
//
// Thread safety: none.
#pragma once

#include <cstddef>

#include "core/base/time.h"

namespace aspen::module {

class BatchPace {
 public:
  // The program asks for a batch.
  void note_request(TimeNs now) {
    if (given_ == 0) return;
    time_ = (time_ / 2) + static_cast<double>(now - given_at_);
    calls_ = (calls_ / 2) + static_cast<double>(given_);
    given_ = 0;
  }
  // Adds a call to the batch. False if it should be the last one.
  bool give(TimeNs now, TimeNs deadline) {
    given_at_ = now;
    return 8 * time_for(++given_) <= deadline - now;
  }
  // How long the program stays away with so many calls.
  DurationNs time_for(size_t calls) const {
    return static_cast<DurationNs>(static_cast<double>(calls) * time_ / calls_);
  }

 private:
  size_t given_ = 0;
  TimeNs given_at_ = 0;
  double time_ = 0;  // these two are sums in which each earlier batch counts half
  double calls_ = 1;
};

}  // namespace aspen::module
