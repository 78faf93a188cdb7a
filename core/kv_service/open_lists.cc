#include "core/kv_service/open_lists.h"

#include <algorithm>

namespace aspen::node {

void OpenLists::put(Place place, Undo undo, TimeNs now) {
  if (entries_.size() == kListsMax) entries_.pop_front();
  const auto has_undo = [](const Entry& entry) { return entry.undo != nullptr; };
  if (undo && std::cmp_equal(std::ranges::count_if(entries_, has_undo), kUndosMax))
    std::ranges::find_if(entries_, has_undo)->undo.reset();
  entries_.push_back({std::move(place), std::move(undo), now + kPauseMax});
}

OpenLists::Undo OpenLists::take(const Place& place) {
  const auto found = std::ranges::find(entries_, place, &Entry::place);
  if (found == entries_.end()) return nullptr;
  Undo undo = std::move(found->undo);
  entries_.erase(found);
  return undo;
}

std::optional<uint64_t> OpenLists::oldest(TimeNs now) {
  while (!entries_.empty() && entries_.front().until <= now) entries_.pop_front();
  if (entries_.empty()) return std::nullopt;
  const auto revision = [](const Entry& entry) { return entry.place.revision; };
  return revision(*std::ranges::min_element(entries_, {}, revision));
}

}  // namespace aspen::node
