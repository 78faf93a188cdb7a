#include "core/rt/spinner.h"

#include <sched.h>

#include <algorithm>
#include <utility>

namespace aspen::rt {

const DurationNs Spinner::kSpin = 200 * kMicrosecond;  // enough for a call to Python on this host
const DurationNs Spinner::kEarnedMax = 2 * kMillisecond;
const int64_t Spinner::kEarnedPerWork = 3;
const uint32_t Spinner::kSkipsMax = 256;

bool Spinner::begin(DurationNs longest) {
  const bool worked = std::exchange(awake_, false);
  if (longest <= 0) return false;
  began_ = clock_.now();
  if (!budget_.allows(began_) || skipped_++ < skips_) return false;
  skipped_ = 0;
  if (worked) earned_ = std::min(earned_ + kEarnedPerWork * (began_ - looked_), kEarnedMax);
  end_ = began_ + std::min(kSpin + earned_, longest);
  return true;
}

bool Spinner::pause() {
  sched_yield();
  looked_ = clock_.now();
  if (looked_ < end_) return true;
  budget_.spend(looked_ - began_);
  earned_ = 0;
  skips_ = std::min(4 * skips_ + 1, kSkipsMax);
  return false;
}

void Spinner::succeeded() {
  budget_.spend(looked_ - began_);
  skips_ /= 2;
  earned_ -= std::max<DurationNs>(looked_ - began_ - kSpin, 0);
  awake_ = true;
}

}  // namespace aspen::rt
