#include "core/modules/channel/vacant_groups.h"

#include <algorithm>

#include "core/base/loss.h"
#include "core/modules/channel/limits.h"

namespace aspen::channel {

void VacantGroups::on_left(const std::string& group, const std::string& pattern) {
  if (places_.size() >= kPlacesMax && !places_.contains({group, pattern})) {
    return report_loss("members of over {} queue groups closed within a minute; no messages wait for {:?}",
                       kPlacesMax, group);
  }
  const auto [place, created] = places_.insert_or_assign({group, pattern}, kNever);
  if (created) routes_.insert(pattern, &*place);
}

VacantGroups::Groups VacantGroups::match(std::string_view channel) const {
  Groups groups;
  if (places_.empty()) return groups;
  std::vector<const Places::value_type*> places;
  routes_.match(channel, places);
  for (const auto* place : places) {
    TimeNs& until = groups[place->first.first];
    until = std::max(until, place->second);
  }
  return groups;
}

std::vector<std::string> VacantGroups::patterns(const std::string& group) const {
  std::vector<std::string> found;
  for (auto it = places_.lower_bound({group, ""}); it != places_.end() && it->first.first == group; ++it)
    found.push_back(it->first.second);
  return found;
}

void VacantGroups::expire(TimeNs now) {
  for (auto& place : places_) {
    place.second = std::min(place.second, now + kFailedWindowTime);
    if (place.second <= now) routes_.erase(place.first.second, &place);
  }
  std::erase_if(places_, [now](const auto& place) { return place.second <= now; });
}

}  // namespace aspen::channel
