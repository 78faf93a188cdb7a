#include "capi/simulation/footprint.h"

#include <algorithm>

namespace aspen::simulation {
namespace {

constexpr size_t kRangesMax = 64;  // beyond that, comparing costs more than it saves

bool ranges_conflict(const Footprint::Range& a, const Footprint::Range& b) {
  return a.space == b.space && (a.writes || b.writes) && (a.end.empty() || b.start < a.end) &&
         (b.end.empty() || a.start < b.end);
}

}  // namespace

void Footprint::add_name(std::string_view space, bool writes, BytesView name) {
  ranges.push_back({space, writes, Bytes(name), Bytes(name) + '\0'});
}

void Footprint::add(const Footprint& other) {
  everything = everything || other.everything || ranges.size() + other.ranges.size() > kRangesMax;
  if (everything) return;
  hosts.insert(other.hosts.begin(), other.hosts.end());
  ranges.insert(ranges.end(), other.ranges.begin(), other.ranges.end());
}

bool Footprint::conflicts(const Footprint& other) const {
  return everything || other.everything || std::ranges::find_first_of(hosts, other.hosts) != hosts.end() ||
         std::ranges::find_first_of(ranges, other.ranges, ranges_conflict) != ranges.end();
}

}  // namespace aspen::simulation
