// Looks for something a moment longer instead of going to sleep, as long as that pays.
//
// Waking a thread whose processor has halted takes 10 to 20 us, several times what a read from memory takes
// the engine. A thread that looks again and again needs no waking, but has a processor meanwhile. So each
// spin that was in vain is followed by more waits without one, and each that was not by fewer (Karlin et al.,
// "Empirical studies of competitive spinning for a shared-memory multiprocessor", 1991).
//
// It yields between looks, because the thread that it waits for may need this processor. On a busy machine a
// yield can last a whole time slice; that counts as a failed spin, so the thread goes back to sleeping.
//
// A thread that handles batches waits about as long as it works, and one late batch would put all threads of
// a pipeline to sleep. So work between two spins earns extra time: kEarnedPerWork times as much.
//
//   if (!spinner.spin([&] { return ready.load(); })) sleep_until_ready();
//
// Bounds: a spin lasts kSpin plus at most kEarnedMax; where none pays, there is one after every kSkipsMax
// waits. All spins together stay within a PollingBudget.
// Thread safety: none.
#pragma once

#include "core/rt/env.h"
#include "core/rt/polling_budget.h"

namespace aspen::rt {

class Spinner {
 public:
  static const DurationNs kSpin;
  static const DurationNs kEarnedMax;
  static const int64_t kEarnedPerWork;
  static const uint32_t kSkipsMax;

  explicit Spinner(Env& clock = system_env(), PollingBudget::CpuClock cpu_time = thread_cpu_time)
      : clock_(clock), budget_(cpu_time) {}

  // Whether `ready` came true, within `longest`.
  template <typename Ready>
  bool spin(Ready ready, DurationNs longest = kSecond) {
    if (ready()) return true;
    if (!begin(longest)) return false;
    while (pause()) {
      if (!ready()) continue;
      succeeded();
      return true;
    }
    return false;
  }

 private:
  // False if this wait is to be without a spin.
  bool begin(DurationNs longest);
  // False when the time is over.
  bool pause();
  void succeeded();

  Env& clock_;
  PollingBudget budget_;
  TimeNs began_ = 0;
  TimeNs looked_ = 0;
  TimeNs end_ = 0;
  DurationNs earned_ = 0;
  bool awake_ = false;  // since looked_
  uint32_t skips_ = 0;  // waits between two spins
  uint32_t skipped_ = 0;
};

}  // namespace aspen::rt
