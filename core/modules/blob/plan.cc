#include "core/modules/blob/plan.h"

#include "core/base/mutant.h"

namespace aspen::blob {

Step next_step(const std::optional<Entry>& entry, const View& view) {
  if (!entry) return view.has_file ? Step::discard : Step::none;
  std::vector<NodeId> live;
  std::ranges::set_intersection(entry->holders, view.available, std::back_inserter(live));
  if (view.leaving) {
    const size_t wanted = std::clamp<size_t>(view.available.size(), 1, std::max<size_t>(entry->replicas, 1));
    if (entry->holders.contains(view.self) != view.has_file) return Step::hold;
    if (!view.has_file) return Step::none;
    if (!live.empty() && !view.confirmed) return Step::confirm;
    return live.size() < wanted ? Step::spread : Step::none;
  }
  const bool in_charge = view.self == (live.empty() ? *view.available.begin() : live.front());
  if (entry->collectable(view.now, kCollectGrace)) return in_charge ? Step::collect : Step::none;
  if (entry->holders.contains(view.self) != view.has_file) return Step::hold;
  if (!view.has_file) return view.hot && entry->replicas > 0 && !live.empty() ? Step::attract : Step::none;
  const size_t wanted = std::min<size_t>(entry->replicas, view.available.size());
  if (in_charge && live.size() < wanted && !ASPEN_MUTANT("blob-never-spreads")) return Step::spread;
  return live.size() > std::max<size_t>(entry->replicas, 1) && !view.hot ? Step::leave : Step::none;
}

}  // namespace aspen::blob
