// The shortest round trip of a path, which may grow longer under a connection.
//
// Long round trips can mean a longer path, or a queue that the connection itself keeps full. Only a new start
// of congestion control tells them apart, because it lets that queue drain. So the value expires when all
// samples of half a second and ten round trips are over twice as long: BBR's window then no longer fills the
// path. For ten seconds, samples like the one that ended it do not count again.
//
// Thread safety: none.
#pragma once

#include <algorithm>

#include "core/base/mutant.h"
#include "core/base/time.h"

namespace aspen::net {

class ShortestRoundTrip {
 public:
  // 0 before the first sample.
  DurationNs value() const { return value_; }

  // True if the value has expired. It then begins again with this sample.
  bool add(DurationNs sample, TimeNs now) {
    value_ = value_ == 0 ? sample : std::min(value_, sample);
    const DurationNs usual = now < excused_until_ ? excused_ : value_;
    if (sample <= (2 * usual) + kMargin || ASPEN_MUTANT("net-round-trip-never-ages")) {
      long_samples_ = 0;
      return false;
    }
    if (long_samples_++ == 0) long_since_ = now;
    if (long_samples_ < kSamplesMin || now - long_since_ < std::max(kPatience, kRoundTrips * sample))
      return false;
    value_ = excused_ = sample;
    excused_until_ = now + kExcuseTime;
    long_samples_ = 0;
    return true;
  }

 private:
  static constexpr DurationNs kMargin = 5 * kMillisecond;
  static constexpr DurationNs kPatience = 500 * kMillisecond;
  static constexpr DurationNs kRoundTrips = 10;  // longer than BBR's probes for bandwidth
  static constexpr DurationNs kExcuseTime = 10 * kSecond;
  static constexpr size_t kSamplesMin = 4;

  DurationNs value_ = 0;
  size_t long_samples_ = 0;  // in a row
  TimeNs long_since_ = 0;
  DurationNs excused_ = 0;
  TimeNs excused_until_ = 0;
};

}  // namespace aspen::net
