#include "core/modules/relay/forwarded_pairs.h"

#include "core/base/log.h"
#include "core/module/series.h"
#include "core/modules/relay/limits.h"

namespace aspen::relay {
namespace {

std::string pair_text(const std::pair<NodeId, NodeId>& pair) {
  return fmt::format("{} and {}", pair.first.short_string(), pair.second.short_string());
}

}  // namespace

void ForwardedPairs::add(const NodeId& one, const NodeId& other, size_t bytes, TimeNs now) {
  if (now >= sweep_at_) {
    sweep_at_ = now + kUpkeepPeriod;
    std::erase_if(pairs_, [now](const auto& entry) { return entry.second.until <= now; });
  }
  const std::pair<NodeId, NodeId> pair = std::minmax(one, other);
  if (pairs_.size() == kPairsMax && !pairs_.contains(pair)) return;
  const auto [entry, added] = pairs_.try_emplace(pair);
  if (added) log(LogLevel::info, "forwarding packets between {}", pair_text(pair));
  entry->second = {entry->second.bytes + bytes, now + kPairTime};
}

void ForwardedPairs::report(module::Counters& counters, TimeNs now) const {
  for (const auto& [pair, use] : pairs_) {
    if (use.until > now) counters[module::series("pair_bytes", "pair", pair_text(pair))] += use.bytes;
  }
}

}  // namespace aspen::relay
