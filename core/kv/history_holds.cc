#include "core/kv/history_holds.h"

#include <algorithm>

namespace aspen::kv {

void HistoryHolds::hold(uint64_t revision, TimeNs now) {
  oldest_by_end_.erase(oldest_by_end_.begin(), oldest_by_end_.upper_bound(now));
  uint64_t& oldest =
      oldest_by_end_.try_emplace(next_multiple(now + kLapseTime, kSecond), revision).first->second;
  oldest = std::min(oldest, revision);
}

uint64_t HistoryHolds::compactable(uint64_t applied, TimeNs now) const {
  uint64_t oldest = applied;
  for (const auto& [end, revision] : oldest_by_end_) {
    if (end > now) oldest = std::min(oldest, revision);
  }
  return std::max(oldest, too_old_.due(applied, 0, now).value_or(0));
}

}  // namespace aspen::kv
