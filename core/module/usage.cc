#include "core/module/usage.h"

namespace aspen::module {
namespace {

constexpr const char* kWaitingSince = "waiting_timestamp_ns";

}  // namespace

void note_use(Counters& into, std::string_view limit, uint64_t used, uint64_t most, std::string_view object) {
  if (most == 0) return;
  const auto percent = static_cast<uint64_t>(100.0L * std::min(used, most) / most);
  const std::string prefix = series(std::string(kLimitKey).append(limit), kFullestLabel, {});
  if (const auto known = into.lower_bound(prefix); known != into.end() && known->first.starts_with(prefix)) {
    if (known->second >= percent) return;
    into.erase(known);
  }
  into[prefix + std::string(object)] = percent;
}

void note_use(Counters& into, std::string_view limit, const ShareCounts& counts, size_t most,
              std::string_view object) {
  const Share share = counts.total() > 0 ? counts.largest() : kMembersShare;
  note_use(into, limit, counts.total() + (share != kMembersShare ? counts.held(share) : 0),
           most - reserved_from(share, most), object);
}

uint64_t merge_series(std::string_view key, uint64_t one, uint64_t other) {
  if (key.ends_with("_age_ns") || key.ends_with("_percent")) return std::max(one, other);
  return key.ends_with("_timestamp_ns") || key.ends_with("_kept_ns") ? std::min(one, other) : one + other;
}

void ObjectGauges::add(const std::string& key, std::string_view object, uint64_t value) {
  auto& values = gauges_[key];
  if (values.size() >= kSeriesMax && !values.contains(object)) object = kOtherSeries;
  if (const auto [known, added] = values.emplace(object, value); !added)
    known->second = merge_series(key, known->second, value);
}

void ObjectGauges::add_waiting(std::string_view object, WallNs since) {
  add(kWaitingSince, object, static_cast<uint64_t>(since));
}

Counters ObjectGauges::read(WallNs now) const {
  Counters all = limits;
  for (const auto& [key, values] : gauges_) {
    for (const auto& [object, value] : values) {
      if (key == kWaitingSince) {
        all[series("oldest_age_ns", label_, object)] = std::max<WallNs>(now - static_cast<WallNs>(value), 0);
      } else {
        all[series(key, label_, object)] = value;
      }
    }
  }
  return all;
}

}  // namespace aspen::module
