// The shortest round trip of a path, which may grow longer under a connection.
//
// Long round trips can mean a longer path, or a queue that the connection itself keeps full. Only a new start
// of congestion control tells them apart, because it lets that queue drain. So the value expires when all
// samples of half a second are over three times as long, and at most once in ten seconds.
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
    if (value_ == 0 || sample <= (kFactor * value_) + kMargin) {
      value_ = value_ == 0 ? sample : std::min(value_, sample);
      long_samples_ = 0;
      return false;
    }
    if (long_samples_++ == 0) expires_at_ = std::max(now + kPatience, kept_until_);
    if (long_samples_ < kSamplesMin || now < expires_at_ || ASPEN_MUTANT("net-round-trip-never-ages"))
      return false;
    value_ = sample;
    long_samples_ = 0;
    kept_until_ = now + kLifeMin;
    return true;
  }

 private:
  static constexpr DurationNs kFactor = 3;  // BBR's own queue adds up to one and a half round trips
  static constexpr DurationNs kMargin = 5 * kMillisecond;
  static constexpr DurationNs kPatience = 500 * kMillisecond;
  static constexpr DurationNs kLifeMin = 10 * kSecond;
  static constexpr size_t kSamplesMin = 4;

  DurationNs value_ = 0;
  size_t long_samples_ = 0;  // in a row
  TimeNs expires_at_ = 0;
  TimeNs kept_until_ = 0;
};

}  // namespace aspen::net
