#include "core/rt/spinner.h"

#include <sched.h>

#include <algorithm>

namespace aspen::rt {

const DurationNs Spinner::kSpin = 200 * kMicrosecond;  // enough for a call to Python on this host
const uint32_t Spinner::kSkipsMax = 256;

bool Spinner::begin() {
  if (skipped_++ < skips_) return false;
  skipped_ = 0;
  end_ = clock_.now() + kSpin;
  return true;
}

bool Spinner::pause() {
  sched_yield();
  if (clock_.now() < end_) return true;
  skips_ = std::min(4 * skips_ + 1, kSkipsMax);
  return false;
}

void Spinner::succeeded() {
  skips_ /= 2;
}

}  // namespace aspen::rt
