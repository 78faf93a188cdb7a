// A timer that fires at the earliest time requested since it last fired.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/rt/executor.h"

namespace aspen::rpc {

class Alarm {
 public:
  Alarm(rt::Executor& executor, std::function<void()> fire) : timer_(executor, std::move(fire)) {}

  void request(TimeNs at) {
    if (at >= (timer_.armed() ? at_ : kNever)) return;
    at_ = at;
    timer_.arm(at);
  }

 private:
  rt::Timer timer_;
  TimeNs at_ = kNever;
};

}  // namespace aspen::rpc
