#include "layers/offsite/cadence.hpp"

namespace offsite {
namespace {

constexpr int64_t kJitterMs = 10'000;
constexpr int64_t kJitterShare = 50;                    // or this fraction of the interval
constexpr int64_t kIntervalMinMs = 60'000 - kJitterMs;  // cron's shortest
constexpr int64_t kIntervalMaxMs = int64_t{400} * 86'400'000;

}  // namespace

aspen::Duration usual_interval(const std::vector<int64_t>& starts_ms) {
  std::vector<int64_t> intervals;
  for (size_t i = 1; i < starts_ms.size(); ++i) intervals.push_back(starts_ms[i] - starts_ms[i - 1]);
  int64_t longest = 0;
  size_t regular = 0;
  for (const int64_t interval : intervals) {
    if (interval < kIntervalMinMs || interval > kIntervalMaxMs) continue;
    const auto is_alike = [&](int64_t other) {
      return std::abs(other - interval) <= std::max(kJitterMs, interval / kJitterShare);
    };
    if (std::ranges::count_if(intervals, is_alike) < 2) continue;
    longest = std::max(longest, interval);
    ++regular;
  }
  return std::chrono::milliseconds(2 * regular >= intervals.size() ? longest : 0);
}

}  // namespace offsite
