// Looks for something a moment longer instead of going to sleep, as long as that pays.
//
// Waking a thread whose processor has halted takes 10 to 20 us, several times what a read from memory takes
// the engine. A thread that looks again and again needs no waking, but has a processor meanwhile. So each
// spin that was in vain is followed by more waits without one, and each that was not by fewer (Karlin et al.,
// "Empirical studies of competitive spinning for a shared-memory multiprocessor", 1991).
//
//   if (!spinner.spin([&] { return ready.load(); })) sleep_until_ready();
//
// Bounds: a spin lasts kSpin; where none pays, there is one after every kSkipsMax waits.
// Thread safety: none.
#pragma once

#include <algorithm>

#include "core/rt/env.h"

namespace aspen::rt {

class Spinner {
 public:
  static constexpr DurationNs kSpin = 40 * kMicrosecond;  // enough for the other thread to be woken
  static constexpr uint32_t kSkipsMax = 256;

  explicit Spinner(Env& clock = system_env()) : clock_(clock) {}

  // Whether `ready` came true.
  template <typename Ready>
  bool spin(Ready ready) {
    if (ready()) return true;
    if (skipped_++ < skips_) return false;
    skipped_ = 0;
    for (const TimeNs end = clock_.now() + kSpin; clock_.now() < end;) {
      if (!ready()) continue;
      skips_ /= 2;
      return true;
    }
    skips_ = std::min(4 * skips_ + 1, kSkipsMax);
    return false;
  }

 private:
  Env& clock_;
  uint32_t skips_ = 0;  // waits between two spins
  uint32_t skipped_ = 0;
};

}  // namespace aspen::rt
